# `make demo` shows a failover on this machine, and `make test` runs the tests. Both install what they need.
.PHONY: help deps demo picture test test-unit test-api test-host test-lab test-long test-topics test-matrix test-storages lint format generate bench search image dist model clean

NODE := node_modules/.bin/node --disable-warning=ExperimentalWarning

help:
	@echo 'make demo      real Kubernetes nodes with corosync and ZFS on this machine, and the failover of a Debian (HOSTS=2: a pair, with an outside vote; SITES=2: a promotion at a second site; KERNEL=own: each host runs Linux 6.12 with OpenZFS; IMAGE_URL=: a published image)'
	@echo 'make picture   docs/ui.png, from the lab that the demo has left up'
	@echo 'make test      the tests, within 20 minutes (test-unit, test-api, model, test-host, test-lab: one tier)'
	@echo 'make test-long the long tests that have not passed on this commit (SUITE=name or TOPIC=name: a part, which make test-topics lists; QUORATE_FULL=1: full depth)'
	@echo 'make lint      types, format, lint, dead code, architecture rules'
	@echo 'make generate  what is generated from crds/: types, reference, the CRDs of the chart'
	@echo 'make image     the container image, as an OCI archive'
	@echo 'make dist      the files of a release, in build/dist (URL=where they will be published, for krew)'
	@echo 'make bench     measurements, beside what else one would use'
	@echo 'make search    random faults in virtual time, for 20 minutes with a new seed (MINUTES=20, SEED=n)'
	@echo 'make clean     what was built here (not the cache in ~/.cache/quorate)'

deps: node_modules/.installed

node_modules/.installed: package.json package-lock.json
	npm ci --no-audit --no-fund --loglevel=error
	@touch $@

HOSTS ?= 3
SITES ?= 1
KERNEL ?= shared
demo: deps
	$(NODE) e2e/demo.ts --hosts $(HOSTS) --sites $(SITES) --kernel $(KERNEL) --image-url '$(IMAGE_URL)'

picture: deps
	$(NODE) e2e/picture.ts

test: deps
	$(NODE) e2e/test/run.ts

test-unit test-api test-host test-lab model: deps
	$(NODE) e2e/test/run.ts $(patsubst test-%,%,$@)

# The suites are in e2e/test/topics.ts. Without SUITE or TOPIC all of them run, which takes hours.
test-long: deps
	$(NODE) e2e/test/run.ts --long $(SUITE) $(TOPIC)

test-topics: deps
	@$(NODE) e2e/test/run.ts --topics

# The names of the suites as JSON, for the nightly workflow.
test-matrix: deps
	@$(NODE) --print 'JSON.stringify(Object.keys(require("./e2e/test/topics.ts").SUITES))'

# Replication on the storages that `make test` leaves out.
STORAGES ?= btrfs zfs zvol
test-storages: deps
	$(NODE) e2e/test/run.ts --long $(STORAGES:zfs-fuse=replication)

lint: deps
	node_modules/.bin/tsc --noEmit -p .
	node_modules/.bin/tsc --noEmit -p plugin/ui/page
	node_modules/.bin/biome check .
	$(NODE) node_modules/knip/bin/knip.js --no-progress
	$(NODE) --test e2e/architecture.test.ts

format: deps
	node_modules/.bin/biome check --write .

# package.json has the version; these files repeat it.
generate: VERSION = $(shell sed -n 's/^  "version": "\(.*\)",/\1/p' package.json)
generate: deps
	sed -i -E 's/^(version: |appVersion: |.*image\.version=")[^"]+/\1$(VERSION)/; s|(quorate/quorate:)[^ ]+|\1$(VERSION)|' \
		charts/quorate/Chart.yaml Containerfile
	$(NODE) crds/codegen/generate.ts
	$(NODE) hack/charts/generate.ts
	$(NODE) hack/docs/generate.ts

bench: deps
	$(NODE) e2e/bench/run.ts

MINUTES ?= 20
SEED ?= $(shell date +%s)
search: deps
	$(NODE) bin/main.ts search --all --minutes $(MINUTES) --seed $(SEED) --out build/search

image: deps
	$(NODE) hack/image/command.ts

dist: deps
	$(NODE) hack/packaging/command.ts $(URL)

clean:
	rm -rf build
