# The targets call the scripts in scripts/ and ci/. A fresh machine needs nothing but rustup: `make demo`, `make test`.
SHELL := bash
.DEFAULT_GOAL := help
.PHONY: help demo traces test quick check fix generate bench chaos long package clean

help: ## list the targets
	@grep -hE '^[a-z]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z]+):.*## /\1\t/' | expand -t 8

demo: ## build orbit and run four scenarios: successful orders, a compensated one, a killed worker, a killed node; NODES=3
	@NODES=$(or $(NODES),1) scripts/demo

traces: ## run one order with a retry and compensations, and show its trace in Jaeger until Ctrl-C
	@scripts/traces

test: ## everything that CI demands: checks, tests in all languages, short forms of the slow suites
	@ci/run-parts deps format lint clippy deny build test doctest rust-api planted kill harness cluster power chaos sim linear model python tracing monitoring security helm \
	  sdk-python sdk-go sdk-typescript sdk-java sdk-rust clients conformance polyglot examples demo

quick: ## format, lints, house rules and the fast tests; run it before each commit
	@ci/run-parts deps format lint clippy deny build quick

check: ## format, lints, dependencies and house rules only
	@ci/run-parts deps format lint clippy deny tidy

fix: ## format, and repair what clippy can repair
	@scripts/fix

generate: ## rewrite the permission and error tables of the manual, and the protobuf code of the SDKs
	@scripts/generate

bench: ## measure (criterion); BENCH=name for one
	@scripts/bench $(BENCH)

chaos: ## inject faults into real clusters for 15 minutes, with a report per run; MINUTES=…, SEED=first seed
	@scripts/deps
	@scripts/chaos many --minutes $(or $(MINUTES),15) --from $(or $(SEED),1)

long: ## a suite in its full length: make long PART=name writes docs/runs/name.json; without PART lists them
	@scripts/long $(PART)

package: ## build a .deb, a tar archive and a symbol file; DIST=directory
	@scripts/package

clean: ## remove build output
	@scripts/clean
