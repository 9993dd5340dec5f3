# Made from crds/ by charts/quorate/generate.ts; edit it there.
# Made of crds/not-yet.ts: make generate. Who sets what this version does not act on is warned; nothing is refused.
