# The front door. `make demo` shows a failover on this machine; `make test` passes the tests. Both set up what they need.
.PHONY: help deps demo test test-unit test-api test-host test-lab test-long test-storages lint format generate bench search image model clean

NODE := node_modules/.bin/node --disable-warning=ExperimentalWarning

help:
	@echo 'make demo      real Kubernetes nodes with corosync and ZFS on this machine, and a failover shown (HOSTS=2: a pair, with an outside vote)'
	@echo 'make test      all tests (test-unit, test-api, test-host, test-lab: one tier)'
	@echo 'make test-long every scenario on real hosts, with outages that last minutes, and longer searches'
	@echo 'make lint      types, format, lint, dead code, the rules of the house'
	@echo 'make generate  what is generated from crds/: types, reference, the CRDs of the chart'
	@echo 'make image     the container image, as an OCI archive'
	@echo 'make bench     measurements, beside what else one would use'
	@echo 'make search    a hundred thousand random faults in virtual time, chunk by chunk: about an hour (SEED=1)'
	@echo 'make clean     what was built here (not the cache in ~/.cache/quorate)'

deps: node_modules/.installed

node_modules/.installed: package.json package-lock.json
	npm ci --no-audit --no-fund --loglevel=error
	@touch $@

HOSTS ?= 3
demo: deps
	$(NODE) e2e/demo.ts --hosts $(HOSTS)

test: deps
	$(NODE) e2e/test/run.ts

test-unit test-api test-host test-lab model: deps
	$(NODE) e2e/test/run.ts $(patsubst test-%,%,$@)

# All scenarios on real hosts, outages as long as an administrator would call them one, real watchdogs, and every storage: about six hours.
LONG_SCENARIOS := shared-guest three-guests pages two-hosts grow-and-shrink procedures cold-start forced-move import there-and-back slow-link endurance
test-long: deps test-storages
	QUORATE_LONG=1 $(NODE) --test --test-concurrency=1 $(LONG_SCENARIOS:%=e2e/scenarios/%.lab.test.ts) lab/machines/*.lab.test.ts
	QUORATE_LONG=1 $(NODE) --test controllers/ha/api-flaps.api.test.ts agent/replication/history.test.ts agent/replication/run.host.test.ts corosync/conf/corosync-conf.host.test.ts simulator/scenarios.test.ts simulator/conformance.test.ts

# Replication on the storages that `make test` leaves out. ZFS in the kernel runs in emulated machines: about an hour for each of its two formats.
STORAGES ?= btrfs zfs zvol
test-storages: deps
	@for storage in $(STORAGES); do \
		QUORATE_LONG=1 QUORATE_STORAGE=$$storage $(NODE) --test agent/replication/*.host.test.ts agent/storage/zfs/zfs-conformance.host.test.ts || exit 1; \
	done

lint: deps
	node_modules/.bin/tsc --noEmit -p .
	node_modules/.bin/biome check .
	$(NODE) node_modules/knip/bin/knip.js --no-progress
	$(NODE) --test e2e/architecture.test.ts

format: deps
	node_modules/.bin/biome check --write .

generate: deps
	$(NODE) crds/generate.ts
	$(NODE) charts/quorate/generate.ts

bench: deps
	$(NODE) bench/run.ts

# Ten chunks, so that what is found in one is written before the next begins; each takes minutes.
SEED ?= 1
search: deps
	@for chunk in 0 1 2 3 4 5 6 7 8 9; do \
		$(NODE) bin/main.ts search --faults 10000 --seed $$(($(SEED) * 10 + chunk)) --out build/search || exit 1; \
	done

image: deps
	$(NODE) image/command.ts

clean:
	rm -rf build
