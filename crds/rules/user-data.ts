/** Detects conflicts between a machine's cloud-init user data and its other cloudInit fields. Pure. */
import { loadAll, YAML11_SCHEMA } from "js-yaml";

/** Parses a cloud-config. Returns an empty object for other user data formats. @throws on invalid YAML */
export function cloudConfigOf(text: string): Readonly<Record<string, unknown>> {
  if (!/^\s*#cloud-config\s/.test(text)) return {};
  // Parse like cloud-init: as YAML 1.1, and with the last of duplicate keys winning (`json: true`).
  const [config] = loadAll(text, { json: true, schema: YAML11_SCHEMA });
  return typeof config === "object" ? { ...config } : {};
}

interface Fields {
  readonly user?: string | undefined;
  readonly sshKeys?: readonly string[] | undefined;
  readonly password?: unknown;
}

/** Warns of each `cloudInit` field of a Guest that has no effect, because the custom user data overrides it. */
export function overriddenFields(userData: string, { user, sshKeys = [], password }: Fields): string[] {
  let config: Readonly<Record<string, unknown>>;
  try {
    config = cloudConfigOf(userData);
  } catch {
    return [];
  }
  const given = [
    { field: "user", key: "user", isSet: user !== undefined },
    { field: "sshKeys", key: "ssh_authorized_keys", isSet: sshKeys.length > 0 },
    { field: "password", key: "password", isSet: password !== undefined },
  ].filter(({ isSet }) => isSet);
  const lacksDefaultUser = "users" in config && (user ?? config.user) === undefined && !namesDefault(config.users);
  return given.flatMap(({ field, key }) => {
    if (key in config) return `the user data set "${key}", which replaces cloudInit.${field}; remove one of them`;
    if (!lacksDefaultUser) return [];
    return `the user data list "users" without "default", so no ordinary account gets cloudInit.${field}; add "default" to that list, or set cloudInit.user`;
  });
}

/** Whether cloud-init's `users`, a list, comma-separated string or map, includes the default user. */
function namesDefault(users: unknown): boolean {
  const entries = typeof users === "object" && !Array.isArray(users) ? Object.keys(users ?? {}) : [users].flat();
  return entries.some((entry) =>
    typeof entry === "string"
      ? entry.split(",").some((name) => name.trim() === "default")
      : (entry as { name?: unknown } | null)?.name === "default",
  );
}
