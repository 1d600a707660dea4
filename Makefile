# Every verb of the repository. `make check` never writes to the tree; `make fix` is the only one that does.
CARGO ?= cargo
BENCH = $(CARGO) bench --locked --profile dist
# How long each fuzz target runs.
SECONDS ?= 60
# The fuzz targets are a workspace of their own; see tests/fuzz/src/lib.rs.
FUZZ = --manifest-path tests/fuzz/Cargo.toml
FUZZ_DIR = $(or $(CARGO_TARGET_DIR),target)/fuzz

# Most tests wait for sockets and clocks: more of them at once than there are processors.
test test-fresh: export RUST_TEST_THREADS ?= $(shell echo $$((2 * $$(getconf _NPROCESSORS_ONLN))))

.PHONY: run package test test-long test-fresh test-planted test-plugin test-upgrade chaos check doc lint lint-plugin lint-scripts conventions fix bench bench-audit bench-catalogue bench-paths bench-console bench-import bench-offers bench-raft bench-regions bench-scale cluster fuzz fuzz-build fuzz-corpus

run: ## a whole cluster on loopback with simulated stores; Ctrl-C ends it with a verdict
	$(CARGO) run --locked -- demo

cluster: ## the same cluster without customers and without a killed node, to try things by hand
	$(CARGO) run --locked -- demo --rate 0 --calm --dir stockraft-demo

package: ## a Debian package and a tarball in target/package, and the optimised binary with its symbols beside it
	$(CARGO) build --profile dist --locked --bin stockraft
	deploy/package/build $(or $(CARGO_TARGET_DIR),target)/dist/stockraft target/package

test: ## everything that is promised; root, mount and ip are needed where disks and networks fail
	CARGO="$(CARGO)" tests/run

test-long: ## planted bugs, upgrades from real releases, fresh seeds and optimised fuzzing; SEED=7 repeats the seeds
	$(MAKE) test-fresh
	$(MAKE) test-planted
	DAMAGE_SEED=$(or $(SEED),$(shell date +%s)) $(CARGO) test --locked --workspace --test node damage::files
	$(MAKE) test-upgrade FROM=0.3
	$(MAKE) test-upgrade FROM=0.2
	$(MAKE) fuzz

test-fresh: FRESH := $(or $(SEED),$(shell date +%s))
test-fresh: ## properties and simulations on a new seed
	@echo "To repeat this run: make test-fresh SEED=$(FRESH)"
	PROPTEST_RNG_SEED=$(FRESH) SIM_SEED=$(FRESH) CARGO="$(CARGO)" tests/run --computing

# With other cases, a property can miss a bug by chance.
test-planted: export PROPTEST_RNG_SEED ?= 9
test-planted: ## puts mistakes into the simulated nodes and into a copy of the state's source, and sees that tests catch each
	$(CARGO) test --locked --workspace --test node sim::planted:: -- --ignored
	$(CARGO) test --locked --workspace --test planted_bugs

test-plugin: ## the tests of the WooCommerce plugin alone; needs phpunit
	phpunit -c tests/woocommerce

test-upgrade: ## builds the last release from the history, and replaces its nodes under traffic; FROM=0.2 starts from that one
	CARGO="$(CARGO)" tests/upgrade/run

MINUTES ?= 5
chaos: ## three regions, everything that fails, all promises: `make chaos MINUTES=60`; SEED=7 repeats a plan
	MINUTES=$(MINUTES) SEED=$(SEED) $(CARGO) test --locked --test chaos -- --nocapture

check: lint doc ## `make lint`, `make doc`, and the lints of the fuzz targets
	$(CARGO) clippy $(FUZZ) --target-dir $(or $(CARGO_TARGET_DIR),target) --lib --bins --no-default-features --locked -- -D warnings

doc: ## the documentation of the code; a broken link fails
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --workspace --no-deps --locked

lint: conventions lint-plugin ## format, lints, licences
	$(CARGO) clippy --workspace --all-targets --locked -- -D warnings
	$(CARGO) clippy --workspace --test upgrade --test planted_bugs --locked -- -D warnings

lint-plugin: ## syntax, style and undefined variables in the WooCommerce plugin
	@if command -v phpcs >/dev/null && command -v phpmd >/dev/null; then cd deploy/woocommerce && phpcs && phpmd stockraft text phpmd.xml; \
	else echo "skipped: phpcs or phpmd is not installed, so the WooCommerce plugin was not linted"; fi

lint-scripts: ## ESLint and TypeScript on the console's scanner, and ESLint on its tests
	@if command -v npm >/dev/null; then npm install --silent --no-audit --no-fund --prefix tests/lint && \
	tests/lint/node_modules/.bin/eslint -c tests/lint/eslint.config.js tests/lint/*.js src/console/static/scan.js tests/console/team.test.js && \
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

bench: ## webhooks and topics, beside a bare server, and beside redis-server, nats-server and etcd where they are installed
	$(BENCH) --bench speed

bench-paths: ## reservations, parsing, deep topics, and the time until a sale is on another channel
	$(BENCH) --bench road
	$(BENCH) --bench queue
	$(BENCH) --bench window

bench-raft: ## commits a second of Raft alone, on loopback and with 200 ms between the nodes
	$(CARGO) test --profile dist --locked -p stockraft-cluster --test nodes rate:: -- --ignored --nocapture

bench-offers: ## how full the shops are on real nodes: `make bench-offers MINUTES=10`, without call limits, with late webhooks, and with call limits; ROWS=late runs one of these
	$(BENCH) --bench offers -- $(MINUTES) $(SALES) $(ROWS)

WEBHOOKS ?= 100000
bench-regions: ## what 200 ms between regions cost; needs root, ip and TUN devices: `make bench-regions WEBHOOKS=10000` is a look
	$(BENCH) --bench regions -- $(WEBHOOKS)

SIZE ?= 1000000
bench-scale: ## what fits, and who waits for it; SIZE=20000 is a look of some seconds
	$(BENCH) -p stockraft-state --bench scale -- $(SIZE)
	[ $(SIZE) -lt 1000000 ] || $(BENCH) -p stockraft-state --bench scale -- days
	$(BENCH) -p stockraft-state --bench allocation
	$(BENCH) -p stockraft-state --bench queue -- $$((5 * $(SIZE)))
	$(BENCH) --bench node -- $(SIZE)
	$(BENCH) --bench queue -- $(SIZE)

bench-catalogue: ## the intake of two catalogues, searches and sorted pages
	$(BENCH) -p stockraft-state --bench catalogue -- 100000
	$(BENCH) -p stockraft-state --bench catalogue -- $(SIZE)

bench-audit: SIZE = 100000
bench-audit: ## the processor time and the memory of an audit of SIZE listings, and the delay of sales meanwhile
	$(BENCH) --bench audit -- $(SIZE)

bench-console: SIZE = 100000
bench-console: ## the time and the size of each page of the console, with SIZE SKUs and as many orders
	$(BENCH) --bench console -- $(SIZE)

bench-import: ## a file of new SKUs: its preview, import and undo, and the memory of `stock list`
	$(BENCH) --bench import -- 100000
	$(BENCH) --bench import -- $(SIZE)

fuzz: ## any bytes for every parser, every signature, the agreed state, frames and what is stored: `make fuzz SECONDS=5`; needs a C++ compiler
	SEED=$(SEED) tests/fuzz/run $(SECONDS)

fuzz-build: ## builds them, and runs nothing
	tests/fuzz/run 0

fuzz-corpus: ## where `make fuzz` begins, made anew of the samples and vectors
	$(CARGO) run $(FUZZ) --target-dir $(FUZZ_DIR) --locked --bin seeds
