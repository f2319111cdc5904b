# make build         builds the program, with the agent inside
# make dist          builds the packages of a release in target/dist: docs/releasing.md
# make test-dist     also installs them, and uses them on a cluster and on an emulated arm64 host
# make demo          creates a cluster of three hosts on this machine and upgrades it to the newest Kubernetes
# make test          runs all tests except the long ones
# make chaos         runs the long tests: killed upgrades, lost hosts, power failures, Kubernetes 1.20
# make test-versions KUBERNETES=DIR   runs the tests on clusters of other versions: tests/lab/README.md
# make check         checks formatting, code and wording, as make test does too
# make lint          also checks the dependencies (advisories, licences, unused ones), and the schemas in an editor
# make bench         compares kup-play with other tools and plain ssh: docs/benchmarks.md
# make instructions  counts the instructions of fixed work with valgrind: docs/benchmarks.md

CARGO ?= cargo

.PHONY: build test chaos bench instructions demo check lint

TARGET = $(or $(CARGO_TARGET_DIR),target)/$(shell rustc -vV | sed -n 's/host: //p')

build:
	KUP_PLAY_AGENT=attached $(CARGO) build --locked --release --package kup-play --package kup-host
	sh src/transport/attach-agent.sh $(TARGET)/release/kup-play-agent $(TARGET)/release/kup-play

# SIGN_KEY signs the checksums with an ssh key.
.PHONY: dist test-dist
dist: export SIGN_KEY := $(SIGN_KEY)
dist:
	packaging/compile target/programs
	packaging/build target/programs target/dist

test-dist: deps dist
	tests/run --profile chaos --run-ignored only -E 'binary(lab) & test(/^packages::/)'

# make bench SHAPES="tasks20 hosts100" measures these shapes; bench/run -l lists them.
bench: build
	bench/run $(SHAPES)
	$(if $(SHAPES),,bench/gate && bench/outage)

instructions: build
	bench/instructions

test: deps
	tests/run

# KUP_CHAOS_KILLS: number of kills. KUP_CHAOS_SEED: seed for their times, random by default. PART=2/4 runs a quarter of the tests.
chaos: RUN = tests/run --profile chaos $(if $(PART),--partition count:$(PART) --no-tests pass)
chaos: NEWEST = ^(edits|databases|later_changes|repairs|two_steps)::|nobody_notices
chaos: export KUP_CHAOS_KILLS ?= 40
chaos: deps
	KUP_LAB_KUBERNETES= $(RUN) --run-ignored all -E '(binary(lab) & !test(/$(NEWEST)|^packages::/)) | binary(conformance)'
	KUP_LAB_KUBERNETES=$$(tests/lab/lab download --minors 3) $(RUN) --run-ignored all -E 'binary(lab) & test(/^edits::.*furnished.*keep/)'
	$(RUN) --run-ignored only -E 'binary(lab) & test(/$(NEWEST)/) & !test(/furnished.*keep/)'
	KUP_LAB_KUBERNETES= KUP_LAB_TO=1.22.2 $(RUN) --run-ignored only -E 'binary(lab) & test(nodes_are_drained)'

# FROM and TO choose versions of the directory; TESTS is a filter of cargo-nextest.
.PHONY: test-versions
test-versions: export KUP_LAB_KUBERNETES = $(abspath $(KUBERNETES))
test-versions: export KUP_LAB_FROM = $(FROM)
test-versions: export KUP_LAB_TO = $(TO)
test-versions: TESTS ?= all()
test-versions: deps
	@test -d "$(KUBERNETES)" || { echo "usage: make test-versions KUBERNETES=DIR [FROM=1.33.13] [TO=1.34.9]" >&2; exit 1; }
	tests/run --profile chaos --run-ignored all -E 'binary(lab) & ($(TESTS))'

demo: deps build
	tests/demo

lint: check
	@$(CARGO) deny --version >/dev/null || $(CARGO) install --locked cargo-deny
	@$(CARGO) machete --version >/dev/null || $(CARGO) install --locked cargo-machete@0.9.1
	$(CARGO) deny check
	$(CARGO) machete
	@test -d target/editor/node_modules || npm install --silent --prefix target/editor yaml-language-server
	$(CARGO) build --locked
	tests/editor/check.mjs target/editor $(TARGET)/debug/kup-play

check: export RUSTDOCFLAGS = -D warnings
check:
	$(CARGO) fmt --check
	$(CARGO) clippy --workspace --all-targets --locked -- -D warnings
	$(CARGO) doc --workspace --no-deps --document-private-items --locked
	tests/lint

# Installs Debian packages for the tests and the lab.
.PHONY: deps
deps:
	tests/install
