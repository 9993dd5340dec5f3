/** The plugin's field manager. Its name must not begin with `kubectl`, or Flux would revert its changes. */
export const AS_PLUGIN = { fieldManager: "quorate-plugin" } as const;
