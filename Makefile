# The targets call the scripts in scripts/ and ci/. On a fresh machine, `make demo` and `make test` install what they need,
# except the toolchains that README.md names.
SHELL := bash
.DEFAULT_GOAL := help
.PHONY: help demo install traces test quick try smoke check run-parts advisories fix generate docs bench chaos long nightly package dist version clean

help: ## list the targets
	@grep -hE '^[a-z]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z]+):.*## /\1\t/' | expand -t 10

demo: ## build orbit, process sample orders, and kill a worker and a node; NODES=3 uses a cluster
	@NODES=$(or $(NODES),1) scripts/demo

install: ## build an optimised orbit without compiling RocksDB, and install it; PREFIX=~/.local, PROFILE=release
	@scripts/install

traces: ## run one order with a retry and compensations, and show its trace in Jaeger until Ctrl-C
	@scripts/traces

test: run-parts ## run the tests in all languages, and short versions of the long suites; LANE=name selects one lane
	@:

check: run-parts ## check formatting, lints, dependencies, house rules and the released Rust API
	@:

# `make test check` runs the parts of both targets in one schedule, with one summary. Their empty recipes keep make
# from printing a line after it.
run-parts:
	@$(if $(CI),scripts/deps cargo && exec ci/mirror) ci/run-parts $(if $(LANE),--lane $(LANE)) \
	  --target $(filter check test,$(MAKECMDGOALS))

quick: ## run the Rust, Python and shell checks of `make check`, and the fast tests; do this before each commit
	@ci/run-parts --target quick

try: ## build and run the tests of one crate, such as CRATE=actors TEST=limits; KIND=unit or integration
	@scripts/try "$(CRATE)" $(TEST)

smoke: ## build orbit with plain Cargo and run one workflow; the only target meant for macOS too
	@scripts/smoke

advisories: ## check the Rust dependencies against the RustSec database, which it downloads
	@scripts/deps cargo
	@ci/parts/deny advisories

fix: ## format the code and apply Clippy's fixes
	@scripts/fix

generate: ## rewrite the reference pages and tables of the manual, the protobuf code of the SDKs, and the UI's types
	@scripts/generate

docs: ## build the manual as a searchable site, and check its links
	@scripts/docs

bench: ## run the Criterion benchmarks; BENCH=name selects one
	@scripts/bench $(BENCH)

chaos: ## inject faults into real clusters for 15 minutes, with a report per run; MINUTES=…, SEED=first seed
	@scripts/deps rust network disks vde go python
	@scripts/chaos many --minutes $(or $(MINUTES),15) --from $(or $(SEED),1)

long: ## run the long suite PART=name and write docs/runs/name.json; without PART, list the suites
	@scripts/long $(PART)

nightly: ## run the long suite PART=name with the seeds of the nightly run RUN=number
	@ci/nightly "$(PART)" "$(RUN)"

package: ## build a .deb, a tar archive and a symbol file; DIST=directory, PGO=0 skips the profile-guided optimisation
	@scripts/package

dist: ## build the packages, the Helm chart, the five SDKs and the relay, with checksums; DIST=directory, ONLY="chart go …", PGO=0
	@scripts/dist $(ONLY)

version: ## check that the node, the chart, the SDKs and the docs have one version; TO=1.2.3 sets it
	@scripts/version $(TO)
	@$(if $(TO),scripts/deps python && UPDATE_GOLDEN=1 ci/parts/helm -k golden_render)

clean: ## remove build output
	@scripts/clean
