# make test          runs the tests that need no Kubernetes, on any Linux, also without root
# make test-api      runs the tests with a real API server and fake kubelets
# make test-cluster  upgrades one furnished cluster, and rolls it back; NEWEST=1 takes the two newest versions of Kubernetes
# make chaos         runs the scenarios on real clusters, or only SCENARIO=NAME: docs/testing.md
# make test-release  runs the scenarios with other systems, old versions and earlier releases
# make check         checks formatting, code, wording and the tests' budgets
# make demo          creates a cluster of three hosts on this machine and upgrades it; NEWEST=1 takes the newest Kubernetes
# make demo-recording  renews the recording and the report in docs/demo
# make build         builds the program, with the agent inside
# make dist          builds the packages of a release in target/dist: docs/releasing.md
# make test-dist     also installs them, and uses them on a cluster and on an emulated arm64 host
# make test-versions KUBERNETES=DIR   runs scenarios with other versions of Kubernetes: tests/lab/README.md
# make site          builds the manual as a searchable site in target/site, and checks its links
# make lint          also checks rustdoc, the site, the dependencies (advisories, licences, unused ones), and the schemas in an editor
# make bench         compares kup-play with other tools and plain ssh: docs/benchmarks.md
# make instructions  counts the instructions of fixed work with valgrind: docs/benchmarks.md

CARGO ?= cargo

.PHONY: build test test-api test-cluster chaos test-release bench instructions demo demo-recording check site lint

TARGET = $(or $(CARGO_TARGET_DIR),target)/$(shell rustc -vV | sed -n 's/host: //p')

build:
	KUP_PLAY_AGENT=attached $(CARGO) build --locked --release --package kup-play --package kup-node
	sh src/runner/transport/attach-agent.sh $(TARGET)/release/kup-play-agent $(TARGET)/release/kup-play

# SIGN_KEY signs the checksums with an ssh key.
.PHONY: dist test-dist
dist: export SIGN_KEY := $(SIGN_KEY)
dist:
	packaging/compile target/programs
	packaging/build target/programs target/dist

test-dist: deps dist
	command -v docker-registry || apt-get install -y --no-install-recommends docker-registry
	tests/scenarios dist

# make bench SHAPES="tasks20 hosts100" measures these shapes; bench/run -l lists them.
bench: build
	bench/run $(SHAPES)
	$(if $(SHAPES),,bench/gate && bench/outage && bench/pools && bench/commands)

instructions: build
	bench/instructions

test: deps
	tests/run

# TESTS is a filter of cargo-nextest, such as drains::.
test-api: deps
	KUP_LAB_KUBERNETES=$${KUP_LAB_KUBERNETES:-$$(tests/lab/lab download --pinned)} && export KUP_LAB_KUBERNETES && \
		KUP_TEST_KUBEADM=$$(tests/lab/lab download --pinned --to 1.34.3) && export KUP_TEST_KUBEADM && \
		KUP_TEST_BINARY=$${KUP_TEST_BINARY:-$$(tests/build --test api)} && export KUP_TEST_BINARY && \
		$(CARGO) nextest run --locked --no-fail-fast --profile api --test api $(TESTS)

test-cluster:
	$(if $(filter-out 0 1,$(NEWEST)),$(error NEWEST is 0 or 1))
	$(if $(filter 1,$(NEWEST)),KUP_LAB_KUBERNETES=$$(tests/lab/lab download) && export KUP_LAB_KUBERNETES &&) tests/scenarios furnished

# PART=1/2 runs half of the scenarios.
chaos: deps
	tests/scenarios $(if $(PART),--part $(PART)) $(SCENARIO)

test-release: deps
	tests/scenarios --suite release

# FROM and TO choose versions of the directory.
.PHONY: test-versions
test-versions: export KUP_LAB_KUBERNETES = $(abspath $(KUBERNETES))
test-versions: export KUP_LAB_FROM = $(FROM)
test-versions: export KUP_LAB_TO = $(TO)
test-versions: SCENARIO ?= furnished
test-versions:
	@test -d "$(KUBERNETES)" || { echo "usage: make test-versions KUBERNETES=DIR [FROM=1.33.13] [TO=1.34.9] [SCENARIO=NAME]" >&2; exit 1; }
	tests/scenarios $(SCENARIO)

demo:
	@tests/demo/run $(if $(filter 1,$(NEWEST)),--newest,$(addprefix NEWEST=,$(filter-out 0,$(NEWEST))))

demo-recording:
	@tests/demo/run --record

site:
	packaging/site

lint: check site
	RUSTDOCFLAGS='-D warnings' $(CARGO) doc --workspace --no-deps --document-private-items --locked
	@$(CARGO) deny --version >/dev/null || $(CARGO) install --locked cargo-deny
	@$(CARGO) machete --version >/dev/null || $(CARGO) install --locked cargo-machete@0.9.1
	$(CARGO) deny check
	$(CARGO) machete
	@test -d target/editor/node_modules || npm install --silent --prefix target/editor yaml-language-server
	$(CARGO) build --locked
	tests/editor/check.mjs target/editor $(TARGET)/debug/kup-play

# --all-targets leaves out the tests with `test = false`, also if they are named next to it.
check:
	$(CARGO) fmt --check
	$(CARGO) clippy --workspace --all-targets --locked -- -D warnings
	$(CARGO) clippy --workspace --test api --test lab --locked -- -D warnings
	tests/lint
	tests/scenarios --check
	tests/timings --check

# Installs the programs that the tests need.
.PHONY: deps
deps:
	tests/install
