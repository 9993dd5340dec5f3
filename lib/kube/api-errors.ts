import { type ExternalReason, QuorateError, type Reason } from "../errors.ts";

/** A failed API request. `status` is the HTTP status, or 0 if there was no response. */
export class ApiError extends QuorateError {
  readonly status: number;

  constructor(reason: Reason | ExternalReason, status: number, message: string, options?: { cause?: unknown }) {
    super(reason, message, options);
    this.name = new.target.name;
    this.status = status;
  }
}

/** 404: the object, its namespace or its kind does not exist. */
export class NotFoundError extends ApiError {}

/**
 * 409. Without `fields`, the object has changed since it was read, or already exists: reread it and decide again. With
 * `fields`, server-side apply found them owned by another manager, and retrying does not help.
 */
export class ConflictError extends ApiError {
  readonly fields: readonly { field: string; message: string }[];

  constructor(reason: Reason | ExternalReason, message: string, fields: { field: string; message: string }[]) {
    super(reason, 409, message);
    this.fields = fields;
  }
}

/** 400, 422: the server rejects the request's content. */
export class InvalidError extends ApiError {}

/** HTTP 401 or 403: the credentials are invalid, or do not permit the request. */
export class ForbiddenError extends ApiError {}

/** 403: the namespace is being deleted, and takes no new objects. */
export class NamespaceTerminatingError extends ForbiddenError {}

/** 410: this resourceVersion or continue token has expired; list again. */
export class GoneError extends ApiError {}

/** A connection failure, a timeout, an unreadable response, a 5xx, or 429s that outlast the request's timeout. */
export class UnreachableError extends ApiError {}

/** What the API server sends as the body of an error, and as the object of an ERROR watch event. */
interface Status {
  message?: string;
  reason?: string;
  code?: number;
  details?: { name?: string; causes?: { reason?: string; message?: string; field?: string }[] };
}

/**
 * Converts an error response of the API server to the matching ApiError subclass.
 * @param doing the operation and object, for the message: `apply Guest prod/db1`
 * @param body the parsed JSON of the response, or its text
 */
export function errorOfAnswer(status: number, body: unknown, doing: string): ApiError {
  const answer: Status = typeof body === "object" && body !== null ? body : {};
  const detail =
    answer.message ?? (typeof body === "string" && body.trim() !== "" ? body.trim().slice(0, 500) : `HTTP ${status}`);
  const message = `${doing}: ${detail}`;
  switch (status) {
    case 400:
    case 405:
    case 406:
    case 413:
    case 415:
    case 422:
      return new InvalidError({ class: "user", reason: answer.reason ?? "Invalid" }, status, message);
    case 401:
      return new ForbiddenError(
        "Unauthorized",
        status,
        `${message}: check the credentials (kubeconfig or service account)`,
      );
    case 403:
      return answer.details?.causes?.some(({ reason }) => reason === "NamespaceTerminating")
        ? new NamespaceTerminatingError("Forbidden", status, message)
        : new ForbiddenError("Forbidden", status, message);
    case 404:
      // A 404 without an object name means that the kind itself is not served.
      return answer.details?.name === undefined
        ? new NotFoundError("KindNotServed", status, `${message}: is the CRD installed?`)
        : new NotFoundError("NotFound", status, message);
    case 409:
      return conflict(answer, message);
    case 410:
      return new GoneError("Gone", status, message);
    case 429:
      return new UnreachableError("TooManyRequests", status, message);
    default:
      // A server-side apply with an unknown field fails with HTTP 500, although it is the caller's error.
      return detail.startsWith("failed to create typed patch object")
        ? new InvalidError("UnknownField", status, message)
        : new UnreachableError("ServerError", status, message);
  }
}

function conflict(answer: Status, message: string): ConflictError {
  const fields = (answer.details?.causes ?? [])
    .filter((cause) => cause.reason === "FieldManagerConflict")
    .map((cause) => ({ field: cause.field ?? "", message: cause.message ?? "" }));
  return new ConflictError(
    { class: fields.length > 0 ? "user" : "transient", reason: answer.reason ?? "Conflict" },
    message,
    fields,
  );
}
