# `make check` never changes tracked files. Only `fix`, `reference`, `screenshots`, `fuzz-corpus` and the first `seal` of a release do.
CARGO ?= cargo
# `PROFILE=dev` runs a benchmark with the unoptimised binary of `make test`.
PROFILE = dist
BENCH = $(CARGO) bench --locked --profile $(PROFILE)
# How long each fuzz target runs.
SECONDS ?= 60
# The fuzz targets are a workspace of their own; see tests/fuzz/src/lib.rs.
FUZZ = --manifest-path tests/fuzz/Cargo.toml
FUZZ_DIR = $(or $(CARGO_TARGET_DIR),target)/fuzz

# Runs a tier of tests/tiers.toml. Further arguments select the tests whose ids contain one of them.
RUNNER = $(CARGO) build --workspace --locked --bin test-runner && CARGO="$(CARGO)" $(or $(CARGO_TARGET_DIR),target)/debug/test-runner
# The test program of `make test-one`.
IN ?= state

.PHONY: run package package-typescript test test-all test-one test-corpus test-long test-fresh test-planted planted-in-nodes planted-in-source test-plugin test-upgrade sim chaos soak check doc docs reference screenshots lint lint-plugin lint-sealed lint-scripts conventions fix bench bench-audit bench-catalogue bench-paths bench-console bench-import bench-memory bench-messages bench-offers bench-raft bench-regions bench-scale bench-upgrade seal cluster fuzz fuzz-corpus

run: ## runs a local cluster with simulated shops; Ctrl-C stops it and checks the result
	$(CARGO) run --locked -- demo

cluster: ## runs the same cluster without sales or a killed node, for manual testing
	$(CARGO) run --locked -- demo --rate 0 --calm --dir stockraft-demo

package: ## builds a Debian package, a tarball and the optimised binary with its symbols in target/package
	$(CARGO) build --profile dist --locked --bin stockraft
	deploy/package/build $(or $(CARGO_TARGET_DIR),target)/dist/stockraft target/package

package-typescript: ## builds the npm tarball in target/package, with types from the binary's OpenAPI document; BINARY=path skips the Rust build
	$(if $(BINARY),,$(CARGO) build --locked --bin stockraft)
	npm install --silent --no-audit --no-fund --prefix deploy/typescript
	node deploy/typescript/build.js $(or $(BINARY),$(or $(CARGO_TARGET_DIR),target)/debug/stockraft) target/package

test: ## runs the quick tests of every area, with fixed seeds; needs no root and no further tool
	$(RUNNER) quick

test-all: test ## adds the slow tests, and those that need root or a tool; lists what it had to skip
	@for folder in tests/console tests/openapi deploy/typescript; do ! command -v npm >/dev/null || npm ls --prefix $$folder >/dev/null 2>&1 || \
	npm install --silent --no-audit --no-fund --prefix $$folder || echo "npm could not install the packages of $$folder"; done
	$(RUNNER) slow

test-one: ## the edit cycle: builds incrementally, and runs T=scripts::orders; IN=node or IN=lib selects other tests than the state's
	$(CARGO) --config .cargo/edit.toml test --workspace --locked $(if $(filter lib,$(IN)),--lib,--test $(IN)) -- $(T)

test-corpus: ## runs each fuzz target with the inputs of its corpus
	$(CARGO) build $(FUZZ) --target-dir $(FUZZ_DIR) --locked --no-default-features --bin replay
	$(FUZZ_DIR)/debug/replay 2>$(FUZZ_DIR)/replay.log || { tail -20 $(FUZZ_DIR)/replay.log; exit 1; }

test-long: ## fresh seeds, planted bugs, upgrades from real releases and optimised fuzzing; SEED=7 repeats the seeds
	$(MAKE) test-fresh
	$(MAKE) test-planted
	$(MAKE) test-upgrade FROM=0.5
	$(MAKE) test-upgrade FROM=0.4
	$(MAKE) test-upgrade FROM=0.3
	$(MAKE) test-upgrade FROM=0.2
	$(MAKE) fuzz

test-fresh chaos soak: FRESH := $(or $(SEED),$(shell date +%s))
test-fresh: ## runs properties, simulations, file damage and chaos with a new seed
	@echo "To repeat this run: make test-fresh SEED=$(FRESH)"
	export PROPTEST_RNG_SEED=$(FRESH) SIM_SEED=$(FRESH) DAMAGE_SEED=$(FRESH) SEED=$(FRESH) && $(RUNNER) fresh $(T)

test-planted: planted-in-nodes planted-in-source ## plants bugs in simulated nodes and in a copy of the source, and checks that tests catch each

planted-in-nodes:
	$(CARGO) test --locked --workspace --test sim planted:: -- --ignored

planted-in-source:
	$(CARGO) test --locked --workspace --test planted_bugs -- --ignored --nocapture

RELEASE ?= 0.5
seal: ## builds the module that replays the logs of RELEASE, and checks that it has the recorded bytes; see docs/develop/release.md
	src/state/sealed/build $(RELEASE)

test-plugin: ## the tests of the WooCommerce plugin alone; needs phpunit
	phpunit -c tests/woocommerce

test-upgrade: ## builds the last release from Git, and runs a rolling upgrade under traffic; FROM=0.2 selects another release
	CARGO="$(CARGO)" tests/upgrade/run

sim: ## runs the simulator: `make sim ARGS="--seed 7 --hours 240"`
	$(CARGO) build --workspace --locked --bin stockraft-sim
	$(or $(CARGO_TARGET_DIR),target)/debug/stockraft-sim $(ARGS)

MINUTES ?= 5
chaos: ## injects failures into three regions and checks all guarantees: `make chaos MINUTES=60`; SEED=7 repeats a run
	MINUTES=$(MINUTES) SEED=$(FRESH) $(CARGO) test --locked --test chaos -- --nocapture

HOURS ?= 48
SKUS ?= 5000
soak: ## plays two days of a seller at default settings on a fast clock; takes HOURS, SKUS and SEED, and T=without for one setup
	HOURS=$(HOURS) SKUS=$(SKUS) SEED=$(FRESH) $(CARGO) test --locked --profile soak -p stockraft-soak -- --nocapture $(T)

check: lint lint-sealed doc ## `make lint`, `make doc`, and the lints of the fuzz targets and of the sealed wrapper
	$(CARGO) clippy $(FUZZ) --target-dir $(or $(CARGO_TARGET_DIR),target) --lib --bins --no-default-features --locked -- -D warnings

doc: ## builds the rustdoc of the code; a broken link fails
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --workspace --no-deps --locked

docs: ## builds the manual as a searchable site in target/book; needs mdbook
	mdbook build docs

reference: ## regenerates docs/reference from the code
	UPDATE=1 $(CARGO) test --locked --workspace --test node reference::

screenshots: ## retakes the screenshots of the merchant's guide; needs Chromium and npm
	SCREENSHOTS=$(CURDIR)/docs/guide/images $(CARGO) test --locked --workspace --test node merchant_guide

lint: conventions lint-plugin ## format, lints, licences
	$(CARGO) clippy --workspace --all-targets --locked -- -D warnings
	$(CARGO) clippy --workspace --test upgrade --locked -- -D warnings

lint-sealed: ## format and lints of the wrapper of RELEASE; needs the Git history
	src/state/sealed/build $(RELEASE) lint

lint-plugin: ## syntax, style and undefined variables in the WooCommerce plugin
	@if command -v phpcs >/dev/null && command -v phpmd >/dev/null; then cd deploy/woocommerce && phpcs && phpmd stockraft text phpmd.xml; \
	else echo "skipped: phpcs or phpmd is not installed, so the WooCommerce plugin was not linted"; fi

lint-scripts: ## ESLint on all scripts, and TypeScript on the console's scanner and the TypeScript package
	@if command -v npm >/dev/null; then npm install --silent --no-audit --no-fund --prefix tests/lint && \
	tests/lint/node_modules/.bin/eslint -c tests/lint/eslint.config.js deploy src tests && \
	tests/lint/node_modules/.bin/tsc -p tests/lint && \
	tests/lint/node_modules/.bin/tsc --noEmit --allowJs --checkJs --strict --skipLibCheck --target es2023 src/console/static/scan.js; \
	else echo "skipped: npm is not installed, so the scripts were not linted"; fi

conventions: lint-scripts ## format and licences
	$(CARGO) fmt --all --check
	$(CARGO) fmt $(FUZZ) --check
	@if $(CARGO) deny --version >/dev/null 2>&1; then $(CARGO) deny --locked check bans licenses sources && \
	$(CARGO) deny --locked --manifest-path tests/fuzz/Cargo.toml check bans licenses sources; \
	else echo "skipped: cargo deny is not installed, so licences and sources were not checked"; fi

fix: ## formats, and applies what clippy can fix
	$(CARGO) clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	$(CARGO) fmt --all
	$(CARGO) fmt $(FUZZ)

bench: ## webhook and topic throughput, compared with a bare server, and with redis-server, nats-server and etcd if installed
	$(BENCH) --bench speed

bench-messages: ## the rates of webhooks and of an import, with and without stock.changed and orders.changed
	$(BENCH) --bench speed -- messages

bench-paths: ## reservations, parsing, deep topics, and the time until a sale is on another channel
	$(BENCH) --bench speed -- paths
	$(BENCH) --bench speed -- deep_topics
	$(BENCH) --bench speed -- window

bench-raft: ## Raft commits per second, on loopback and with 200 ms between the nodes
	$(CARGO) test --profile dist --locked -p stockraft-cluster --test nodes rate:: -- --ignored --nocapture

bench-offers: ## the share of stock on sale, on real nodes without rate limits, with late webhooks, and with rate limits; takes MINUTES=10 and ROWS=late
	$(BENCH) --bench offers -- $(MINUTES) $(SALES) $(ROWS)

WEBHOOKS ?= 100000
bench-regions: ## the cost of 200 ms between regions; needs root, ip and TUN devices; WEBHOOKS=10000 is a quick run
	$(BENCH) --bench regions -- $(WEBHOOKS)

SIZE ?= 1000000
bench-scale: ## capacity and latency with large data sets; SIZE=20000 is a quick run
	$(BENCH) -p stockraft-state --bench state -- $(SIZE)
	[ $(SIZE) -lt 1000000 ] || $(BENCH) -p stockraft-state --bench state -- days
	$(BENCH) -p stockraft-state --bench state -- allocation
	$(BENCH) -p stockraft-state --bench state -- queue $$((5 * $(SIZE)))
	$(BENCH) --bench scale -- $(SIZE)
	$(BENCH) --bench speed -- deep_topics $(SIZE)

bench-memory: ## the memory of a node with a year of orders, its reports and a backup; takes DAYS=30 and CGROUP=directory
	$(BENCH) --bench scale -- year $(DAYS)

bench-catalogue: ## the intake of two catalogues, searches and sorted pages
	$(BENCH) -p stockraft-state --bench state -- catalogue 100000
	$(BENCH) -p stockraft-state --bench state -- catalogue $(SIZE)

bench-audit: SIZE = 100000
bench-audit: ## the CPU time and memory of an audit of SIZE listings, and the latency of sales during it
	$(BENCH) --bench scale -- audit $(SIZE)

bench-console: SIZE = 100000
bench-console: ## the time and the size of each page of the console, with SIZE SKUs and as many orders
	$(BENCH) --bench scale -- console $(SIZE)

bench-import: ## a file of new SKUs: its preview, import and undo, and the memory of `stock list`
	$(BENCH) --bench scale -- import 100000
	$(BENCH) --bench scale -- import $(SIZE)

bench-upgrade: SIZE = 100000
bench-upgrade: ## the upgrade of a node with SIZE SKUs and orders; RELEASED=FILE names the binary of the last release
	$(BENCH) --bench scale -- upgrade $(SIZE)

fuzz: ## fuzzes parsers, signatures, the state machine, frames and stored data: `make fuzz SECONDS=5`; needs a C++ compiler
	SEED=$(SEED) tests/fuzz/run $(SECONDS)

fuzz-corpus: ## recreates the seed corpus from the samples and test vectors
	$(CARGO) run $(FUZZ) --target-dir $(FUZZ_DIR) --locked --no-default-features --bin seeds
