# Everything a contributor does. `make help` lists the targets above the first heading (###), and `make help-all` all of them.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: help help-all run build build-servers build-sim build-short quick test test-long lint verify fix screenshot performance corpus sim-story sim churn anonymous allocator alerts damage drill backup-speed images upgrade loss private release months seeds breakages simulations stories browsers homes storm storm-million dist dist-test vm vm-twice vm-test clean

# For `make run`: more flags for loop-local, for example  make run ARGS="--http-port 8090 --data-dir /tmp/loop"
ARGS ?=
# `make run DEMO=no` starts the system without the tour and its samples.
DEMO ?= yes
# `make run PROJECTION=yes` also starts a MariaDB, into which the hubs write their SQL projection.
PROJECTION ?= no

# For `make corpus`.
TEXTS ?= 1000000

# For `make sim`.
SCENARIO ?= chaos
SEEDS ?= 100
FIRST ?= 1

# For `make churn`.
FORUMS ?= 13
GUESTS ?= 5

# For `make anonymous`.
GETS ?= 100000

# For `make upgrade`, `make loss`, `make private`, `make performance` and `make dist-test`: the newest release.
FROM ?= $(lastword $(file < sim-tests/e2e/releases/releases.txt))

# For `make release`.
COMMIT ?= $(shell git rev-parse --short=8 HEAD)

# For `make storm`.
SOCKETS ?= 5000

# For `make dist` and `make dist-test`: this machine's architecture, or arm64. An exported ARCH is usually meant for something else.
HOST_ARCH := $(shell dpkg --print-architecture 2>/dev/null)
ARCH = $(HOST_ARCH)
FOREIGN_ARCH = $(filter-out $(HOST_ARCH),$(ARCH))
CROSS_TARGET = $(if $(FOREIGN_ARCH),aarch64-unknown-linux-gnu)

# For `make vm` and `make vm-test`.
FORMATS ?=
VARIANT ?= small
KEY ?=
UPDATES ?=
STORY ?=

# Where cargo puts what it builds. Packages and images for others are in ./target wherever that is.
TARGET := $(or $(CARGO_TARGET_DIR),target)

# Cargo puts its own tools where a fresh shell may not look yet.
export PATH := $(PATH):$(or $(CARGO_HOME),$(HOME)/.cargo)/bin

# Debian is installed into a folder, and QEMU may get one: that needs root, the rest does not.
AS_ROOT := $(if $(filter 0,$(shell id -u)),,sudo --preserve-env=MIRROR,SECURITY_MIRROR,SOURCE_DATE_EPOCH,SUITE)

# This function returns a word if an option such as DEMO is switched on.
is_on = $(filter-out no off 0 false,$(1))

SERVERS := $(addprefix --bin ,loop-hub hubctl loop-local loop-migrate loop-peer)

# The short suite runs no test and no program of this package.
SHORT := --exclude loop-test-tools

LIST_TARGETS := s/^\#\#\# (.*)/\n\1/p; s/^([a-z-]+):.*\#\# (.*)/  make \1\t\2/p

help:
	@sed -nE '/^###/q; $(LIST_TARGETS)' $(MAKEFILE_LIST) | expand -t 22

run: build-servers ## Build, and start 3 hubs, 4 peers and a tour, with their data in ./data; also DEMO=no, PROJECTION=yes
	@exec $(TARGET)/debug/loop-local $(if $(call is_on,$(DEMO)),--demo) $(if $(call is_on,$(PROJECTION)),--projection) \
	    $(if $(findstring --peers,$(ARGS)),,--peers 4) $(ARGS)

sim-story: build-sim ## Simulate one failover and one migration, and tell what happens; SEED=2 for another run
	@$(TARGET)/debug/sim --scenario narrated --seed $(or $(SEED),1)

quick: ## Lint and test what has changed; also STORY=name, SCENARIO=name SEED=1, SINCE=commit
	@scripts/install-tools.sh test
	@scripts/quick $(addprefix --since=,$(SINCE)) $(addprefix --story=,$(STORY)) $(addprefix --seed=,$(SEED)) \
	    $(if $(filter file,$(origin SCENARIO)),,--scenario=$(SCENARIO))

test: ## Run the short suite: the tests of the product's crates, and one of each main promise. Installs what it needs
	@scripts/install-tools.sh build; \
	scripts/install-tools.sh short & tools=$$!; \
	cargo build-tests $(SHORT); \
	wait $$tools; \
	NEXTEST_PROFILE=short scripts/nextest --workspace $(SHORT); \
	echo "make test took $$SECONDS s; \`make test-long\` runs the other tests"

# It selects exactly the tests that the short suite's filter does not, so no test is left out of both.
test-long: ## Run all other tests: complete systems, browsers, guides, older releases, more simulations
	@scripts/install-tools.sh test; \
	vm/check; deb/check; proto/check; \
	node --test-reporter=spec benches/node/performance/checks.test.mjs; \
	cargo build-tests; \
	NEXTEST_PROFILE=short scripts/nextest --workspace --ignore-default-filter -E 'not default()'; \
	echo "make test-long took $$SECONDS s"

lint: ## Run linters and type checkers on new files; scripts/lint says which are exempt
	@scripts/install-tools.sh test
	@scripts/lint

verify: ## Run all that CI runs, and check formatting, clippy, licences, documentation, an upgrade and jemalloc
	@scripts/install-tools.sh verify
	cargo fmt --all --check
	cargo clippy --locked --workspace --lib --bins -- -D warnings
	cargo clippy --locked --workspace --all-targets -- -D warnings -A clippy::disallowed_methods
	cargo deny --locked check --hide-inclusion-graph licenses bans sources
	promtool test rules hub/tests/alerts.yml
	deb/check --lintian
	RUSTDOCFLAGS="-D warnings --cfg tokio_unstable" cargo doc --locked --workspace --no-deps --quiet
	CARGO_TARGET_DIR=$(abspath $(TARGET)) .ci/run
	@$(MAKE) --no-print-directory upgrade
	@$(MAKE) --no-print-directory allocator

fix: ## Format, apply clippy's fixes, and regenerate the pages of options and promises
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	cargo fmt --all
	UPDATE_EXPECT=1 cargo test --quiet --workspace --no-default-features --test lint pages_of

clean: ## Delete everything that was built or downloaded, but not ./data
	cargo clean
	rm -rf sim-tests/e2e/browser/node_modules sim-tests/e2e/realtime/node_modules scripts/linters/node_modules

help-all: ## List all targets: more tests, simulations, measurements, packages and the virtual machine
	@sed -nE '$(LIST_TARGETS)' $(MAKEFILE_LIST) | expand -t 22

### Builds

build: ## Build the programs of `make run` and loop-device, in target/debug, and start nothing
	@scripts/install-tools.sh build
	@cargo build-programs $(SERVERS) --bin loop-device

build-servers:
	@scripts/install-tools.sh $(if $(call is_on,$(PROJECTION)),projection,build)
	@cargo build-programs $(SERVERS)

build-short:
	@cargo build-tests $(SHORT)

build-sim:
	@scripts/install-tools.sh build
	@cargo build-programs --bin sim

screenshot: ## Take the pictures of the tour, the dashboard, the chat and the owners' page, in docs/images
	@scripts/install-tools.sh screenshot
	@cargo build-tests
	@node sim-tests/e2e/browser/screenshot.mjs $(TARGET)/debug docs/images
	@SCREENSHOTS=$(abspath $(TARGET))/screenshots scripts/nextest --workspace -E 'binary(=e2e) & test(/^browser::two_staff/)'
	@cp $(TARGET)/screenshots/inbox-1280.png docs/images/inbox.png
	@SCREENSHOTS=$(TARGET)/screenshots node sim-tests/e2e/browser/brand.mjs $(TARGET)/debug
	@cp $(TARGET)/screenshots/appearance-1280-light.png docs/images/appearance.png

### More tests and simulations

simulations: ## Run all fixed seeds, all deliberate bugs, the coverage check and 12 fresh seeds, optimised
	@scripts/install-tools.sh runner
	@export SIM_FIRST_SEED=$${SIM_FIRST_SEED:-$$((RANDOM * 30 + 1000))} SIM_FRESH_RUNS=$${SIM_FRESH_RUNS:-12}; \
	trap 'echo "To repeat this run: make simulations SIM_FIRST_SEED=$$SIM_FIRST_SEED SIM_FRESH_RUNS=$$SIM_FRESH_RUNS"' EXIT; \
	SIM_PART=all scripts/nextest --cargo-profile sim --package loop-sim-tests --test simulations

stories: simulations ## Run `make simulations`, and then all tests of complete systems at full size
	@scripts/install-tools.sh test
	@cargo build-tests
	@SIM_PART=all scripts/nextest --workspace -E 'binary(/^e2e/)'

browsers: ## Run the browser tests with hubs 150 ms apart, in Chromium and in Firefox, and one of them in WebKit
	@scripts/install-tools.sh browsers
	@cargo build-tests
	@for firefox in "" "$$(command -v firefox-esr)"; do \
	    FIREFOX=$$firefox HUB_RTT_MS=150 scripts/nextest --workspace --no-capture -E 'binary(=e2e) & test(/^browser::/) & not test(/dashboard|tour/)'; \
	done
	@xvfb-run --auto-servernum node sim-tests/e2e/browser/webkit.mjs $(TARGET)/debug

homes: ## Test that two Chromiums share an image, each behind a NAT in network namespaces of the test's own
	@scripts/install-tools.sh homes
	@cargo build-programs --bins
	@node sim-tests/e2e/browser/homes.mjs $(TARGET)/debug

sim: ## Simulate clusters with faults: SEEDS=100 SCENARIO=chaos (or list); one run: SEED=7 TRACE=1 BREAK=bug
	@cargo build --locked --profile sim --package loop-sim-tests --bin sim
	@$(TARGET)/sim/sim --scenario $(SCENARIO) $(if $(BREAK),--break $(BREAK)) $(if $(SEED),--seed $(SEED) $(if $(TRACE),--trace),--seeds $(SEEDS) --first $(FIRST))

months: SCENARIO = month
months: SEEDS = 1
months: ## Model weeks of volunteers: DAYS=30 SEEDS=1 SCENARIO=month (or list, all)
	@cargo build --locked --profile sim --package loop-test-tools --bin months
	@$(TARGET)/sim/months --scenario $(SCENARIO) --seeds $(SEEDS) --first $(FIRST) $(if $(DAYS),--days $(DAYS)) $(if $(BREAK),--break $(BREAK)) $(ARGS)

seeds: SEEDS = 1000
seeds: ## Simulate academics' rooms, and Socket.IO clients of separated hubs: SEEDS=1000
	@MONTHS=$(SEEDS) PROPTEST_CASES=$(SEEDS) cargo test --locked --profile sim --package loop-device --package loop-realtime --lib -- \
	    a_month_of_coming_and_going equals_are_chosen_evenly once_all_have_spoken all_members_end_with_the_same_history

breakages: ## Find a seed that reveals each deliberate bug; writes sim-tests/sim/breakages.md
	@cargo build --locked --profile sim --package loop-sim-tests --bin sim
	@$(TARGET)/sim/sim --break all --write sim-tests/sim/breakages.md

corpus: ## Check that TEXTS=1000000 hostile messages become harmless markup
	@PROPTEST_CASES=$(TEXTS) cargo test --locked --profile sim --package loop-atomjump --lib -- text::tests::markup
	@TEXTS=$(TEXTS) node hub/web/tests/chat/format.test.mjs

### Long tests of complete systems

churn: ## Test a system whose volunteers leave after 15 s, except for three: FORUMS=13 GUESTS=5; 8 minutes
	@cargo build-programs --bins
	@$(TARGET)/debug/churn --forums $(FORUMS) --guests $(GUESTS) $(ARGS)

anonymous: ## Test that reading GETS=100000 forums that do not exist makes nothing grow
	@cargo build-programs --bins
	@$(TARGET)/debug/anonymous --gets $(GETS)

allocator: ## Test the memory limits under hostile clients with jemalloc, which released hubs use (part of `make verify`)
	@scripts/install-tools.sh test
	@scripts/nextest --workspace --features loop-hub/jemalloc -E 'binary(=e2e) & test(/^hostile(_peer)?::/)'

alerts: ## Test the Prometheus alerts, one fault after another (part of `make test-long`)
	@scripts/install-tools.sh test
	@cargo build-tests
	@scripts/nextest --workspace --test e2e --no-capture alerts::

damage: ## Damage each file of stopped and running hubs, and of a running peer, and test what follows; CASE=words for some
	@scripts/install-tools.sh test
	@cargo build-tests
	@SIM_PART=all scripts/nextest --workspace --test e2e --no-capture damage::

drill: FORUMS = 1000
drill: ## Test a backup of FORUMS=1000 forums while people write: restore it elsewhere, and compare every message
	@cargo build-programs --bins
	@$(TARGET)/debug/drill --forums $(FORUMS) $(ARGS)

backup-speed: MESSAGES = 1000000
backup-speed: ## Time a backup and a restore of MESSAGES=1000000 messages, with release builds
	@cargo build --locked --release --workspace --bins
	@$(TARGET)/release/backup-speed --messages $(MESSAGES)

images: IMAGES = 25000
images: ## Test that a standalone server with IMAGES=25000 shared images can be backed up and restored
	@cargo build-programs --bins
	@$(TARGET)/debug/images --images $(IMAGES)

upgrade: ## Test an upgrade from the newest release, or FROM=commit since 1.0.0, one process at a time, while people write
	@scripts/try-upgrade.sh $(FROM)

loss: ## Test the recovery of a server that is lost twice, from volunteers of whom one runs the newest release
	@cargo build-tests
	@programs=$$(scripts/build-commit.sh $(FROM) loop-hub loop-peer); \
	OLD_PROGRAMS=$$programs scripts/nextest --workspace -E 'binary(=e2e) & test(/^model::loss::/)'

private: ## Test that no volunteer receives or stores private text, also one that runs the newest release
	@cargo build-tests
	@programs=$$(scripts/build-commit.sh $(FROM) loop-hub loop-peer); \
	OLD_PROGRAMS=$$programs scripts/nextest --workspace -E 'binary(=e2e) & test(/^private_messages::/)'

### Measurements

performance: ## Measure and write docs/performance.md, on an idle machine; PARTS=requests,desk only prints those
	@scripts/install-tools.sh performance
	@cargo build --locked --release --bins $(addprefix --package loop-,hub hubctl local peer)
	@released=$(if $(findstring requests,$(PARTS)),$$(PROFILE=release scripts/build-commit.sh $(FROM) loop-hub)); \
	node benches/node/performance/main.mjs $(TARGET)/release $${released:+--released "$$released"} --out $(TARGET)/performance \
	    $(if $(PARTS),--parts $(PARTS),--publish) $(ARGS)

storm: ## Run a load test in which SOCKETS=5000 Socket.IO clients send at once, on this machine
	@cargo build --locked --release --package loop-storm
	@$(TARGET)/release/loop-storm swarm --sockets $(SOCKETS) $(ARGS)

storm-million: ## Run that load test with 1,000,000 clients; needs root, 13 GiB of free memory and some minutes
	@cargo build --locked --release --package loop-storm
	@echo "storm-million: needs root for a network with wider limits (unshare, ip, sysctl), and 13 GiB of free memory" >&2
	@$(AS_ROOT) unshare --net bash -euc 'ip link set lo up; \
	    sysctl -qw net.core.somaxconn=65535 net.ipv4.tcp_max_syn_backlog=65535 net.ipv4.ip_local_port_range="1024 65535"; \
	    exec $(TARGET)/release/loop-storm swarm --sockets 1000000 --leaves 524288 $(ARGS)'

### Releases, packages and the virtual machine

release: ## Record the data and interfaces of HEAD, or COMMIT=commit, as a release that the tests check; builds no package
	@scripts/install-tools.sh test
	@cargo build-tests
	@programs=$$(scripts/build-commit.sh $(COMMIT)); \
	$(TARGET)/python/bin/python3 sim-tests/e2e/releases/release.py --programs "$$programs" add $(COMMIT)

dist: ## Build the Debian packages, an archive of the programs, and lists of their components, in target/dist: ARCH=arm64
	@scripts/install-tools.sh dist $(FOREIGN_ARCH)
	$(if $(CROSS_TARGET),CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc) cargo build --locked --profile dist \
	    $(addprefix --package loop-,hub hubctl storm peer device) --bins $(addprefix --target ,$(CROSS_TARGET)) $(ARGS)
	@rm -f target/dist/*_$(ARCH).{deb,cdx.json} target/dist/*-$(ARCH).tar.gz
	@deb/build --programs $(TARGET)/$(addsuffix /,$(CROSS_TARGET))dist --arch $(ARCH) --out target/dist --sbom

dist-test: ## Install the packages of `make dist` on a fresh Debian, and over those of the newest release; ARCH=arm64 emulates those
	@scripts/install-tools.sh dist-test $(FOREIGN_ARCH)
ifeq ($(FOREIGN_ARCH),)
	@$(AS_ROOT) deb/try
	@released=$$(deb/build-release $(FROM)); \
	$(AS_ROOT) deb/try-upgrade "$$released"
else
	@cargo build-programs --bins
	@deb/try-arm64 target/dist $(TARGET)/debug
endif

vm: ## Build the volunteers' virtual machine in target/vm: FORMATS=qcow2,ova VARIANT=full
	@scripts/install-tools.sh vm
	cargo build --locked --release --package loop-peer --package loop-console --bins
	@release=$(TARGET)/release; \
	cargo tree --locked --package loop-peer --package loop-console --edges normal --prefix none >$$release/vm.crates; \
	scripts/licenses loop-peer loop-console >$$release/vm.licenses; \
	$(AS_ROOT) vm/build --peer $$release/loop-peer --console $$release/loop-console --crates $$release/vm.crates --out target/vm --variant $(VARIANT) $(if $(FORMATS),--formats $(FORMATS)) \
	    --licenses $$release/vm.licenses $(if $(KEY),--key $(KEY) --updates $(UPDATES))

vm-twice: ## Build the virtual machine twice, and check that the files are identical
	@$(MAKE) --no-print-directory vm
	@cp target/vm/loop-peer-$(VARIANT).sha256 $(TARGET)/vm-first.sha256
	@$(MAKE) --no-print-directory vm
	@diff $(TARGET)/vm-first.sha256 target/vm/loop-peer-$(VARIANT).sha256
	@echo "vm-twice: both times the same files"

vm-test: ## Boot the images of `make vm` in QEMU, with a real hub: STORY=name for one test
	@scripts/install-tools.sh vm
	@cargo build-programs $(SERVERS)
	@$(AS_ROOT) vm/test/run --images target/vm --programs $(TARGET)/debug --variant $(VARIANT) $(STORY)
