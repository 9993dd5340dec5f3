/** Collaborators of a `GuestWatch` on a host without faults, migrations or stamped disks. */
export const IDLE_COLLABORATORS = {
  health: { of: () => ({}), startEnded: () => {}, startProblem: () => undefined },
  migrations: { has: () => false, isUnsettled: () => false },
  moveReports: { of: () => ({ findings: [] }) },
  cluster: () => undefined,
  runOnDisks: () => 0,
  areInDoubt: () => false,
  whySpared: () => undefined,
  isToStart: () => false,
  onFault: () => {},
};
