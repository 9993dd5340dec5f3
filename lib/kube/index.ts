/**
 * The Kubernetes client, watch caches, work queues, Leases and metrics. No other folder imports a Kubernetes client, so
 * every request has a timeout and classified errors.
 */

export { backoffMs } from "../backoff.ts";
export { rfc3339 } from "../timestamp.ts";
export {
  ApiError,
  ConflictError,
  ForbiddenError,
  GoneError,
  InvalidError,
  NamespaceTerminatingError,
  NotFoundError,
  UnreachableError,
} from "./api-errors.ts";
export { API_SERVERS_PATH, type EndpointSlice, type ServerMemory } from "./api-servers.ts";
export {
  type KubeApi,
  KubeClient,
} from "./client.ts";
export {
  CERTIFICATE_SIGNING_REQUESTS,
  type CertificateSigningRequest,
  CONFIG_MAPS,
  type ConfigMap,
  EVENTS,
  type Event,
  LEASES,
  type Lease,
  NAMESPACES,
  type Namespace,
  NODES,
  type Node,
  PODS,
  type Pod,
  SECRETS,
  SERVICE_ACCOUNTS,
  SERVICES,
  type Secret,
  type ServiceAccount,
} from "./core-types.ts";
export type { ClientCertificate } from "./credentials.ts";
export { LeaderElection } from "./election.ts";
export { type EventInput, EventRecorder } from "./events.ts";
export { subscribeToFingerprints } from "./fingerprints.ts";
export {
  createLease,
  leaseEpoch,
  leaseHolder,
  leaseTerm,
  releaseLease,
  renewLease,
  takeLease,
} from "./leases.ts";
export {
  counter,
  gauge,
  type HealthServer,
  histogram,
  objectCounter,
  registry,
  serveHealth,
} from "./metrics.ts";
export { microTime } from "./micro-time.ts";
export { reconcileAges, WorkQueue, type WorkQueueOptions } from "./queue.ts";
export {
  type Applied,
  formatKey,
  identityOf,
  type KubeObject,
  type ObjectKey,
  type ObjectMeta,
  parseKey,
  type ResourceType,
  type Written,
} from "./resource.ts";
export { isEarlierVersion } from "./resource-version.ts";
export { TaskRunner } from "./task-runner.ts";
export { cacheAges, WatchCache, type WatchCacheOptions } from "./watch-cache.ts";
export type { WatchEvent } from "./watch-stream.ts";
export {
  apply,
  applyStatus,
  create,
  execute,
  executeApply,
  patch,
  remove,
  replace,
  type Write,
} from "./write.ts";
