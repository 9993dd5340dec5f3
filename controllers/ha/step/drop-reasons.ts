/** The reasons for which an HARule is not enforced, each with its message and remedy. */
export const DROP_REASONS = {
  "guest-in-two-node-rules": {
    reason: "GuestInTwoNodeRules",
    says: "a guest of it is in another rule with nodeAffinity too; a guest may be in one",
    wayOut: "let one rule with nodeAffinity only name or select the guest, or make one rule of them",
  },
  "fewer-than-two-guests": {
    reason: "FewerThanTwoGuests",
    says: "it is about fewer than two guests",
    wayOut: "name or select at least two guests, or delete the rule",
  },
  "more-guests-than-nodes": {
    reason: "MoreGuestsThanNodes",
    says: "it keeps more guests apart than the cluster has nodes",
    wayOut:
      "name or select fewer guests, add nodes, or write spread in place of guestAffinity, which lets guests share a node",
  },
  "one-place-only": {
    reason: "OnePlaceOnly",
    says: "all nodes are in one place by its topologyKey",
    wayOut: "give the ClusterNodes this label, with a value for each place, or leave topologyKey out",
  },
  "contradicts-keep-together": {
    reason: "ContradictsKeepTogether",
    says: "a rule with affinity Together wants two of its guests on one node",
    wayOut: "take one of the guests out of one of the rules, or disable one rule",
  },
  "contradicts-keep-apart": {
    reason: "ContradictsKeepApart",
    says: "a rule with affinity Apart wants two of its guests on different nodes",
    wayOut: "take one of the guests out of one of the rules, or disable one rule",
  },
  "node-rule-has-several-priorities": {
    reason: "NodeRuleHasSeveralPriorities",
    says: "the nodeAffinity of one of its guests has several priorities",
    wayOut: "give all nodes of that nodeAffinity one priority",
  },
  "several-priorities-with-resource-rule": {
    reason: "SeveralPrioritiesWithResourceRule",
    says: "it has several priorities, and one of its guests is in a rule with guestAffinity",
    wayOut: "give all its nodes one priority",
  },
  "together-set-in-several-node-rules": {
    reason: "TogetherSetInSeveralNodeRules",
    says: "its guests are in more than one rule with nodeAffinity",
    wayOut: "put all guests that must be together into one rule with nodeAffinity",
  },
  "node-rule-conflicts-within-together-set": {
    reason: "NodeRuleConflictsWithinTogetherSet",
    says: "guests that must be together are in this nodeAffinity and in another",
    wayOut: "put all guests that must be together into one rule with nodeAffinity",
  },
  "apart-set-restricted-to-too-few-nodes": {
    reason: "ApartSetRestrictedToTooFewNodes",
    says: "strict rules with nodeAffinity leave its guests fewer nodes than they are",
    wayOut: "add nodes to those rules, or make them not strict",
  },
  "node-rule-leaves-apart-set-too-few-nodes": {
    reason: "NodeRuleLeavesApartSetTooFewNodes",
    says: "it leaves guests that must be apart fewer nodes than they are",
    wayOut: "add nodes to it, or make it not strict",
  },
} as const satisfies Record<string, { readonly reason: string; readonly says: string; readonly wayOut: string }>;

export type DropReason = keyof typeof DROP_REASONS;
