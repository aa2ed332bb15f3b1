# The targets that build, run and install FrameDB. internal/dev/targets.mk has the others, and `make help` lists all.

SHELL       := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

VERSION ?= $(or $(shell deploy/version.sh),$(error no version))
IMAGE   ?= localhost/framedb:$(VERSION)
PREFIX  ?= /usr
N       ?= 5

# SLOW=1 adds the gate's other tests to `make test`, so that Python's run beside both tiers of Go's.
WITH_SLOW := $(filter-out 0,$(SLOW))

# deploy/build.sh explains the flags. Only the race detector needs cgo; all other targets share one build cache.
export GOFLAGS     := $(file <deploy/goflags)
export CGO_ENABLED := 0

# Tests and benchmarks start mariadbd, which Debian keeps out of an ordinary user's PATH.
export PATH := $(PATH):/usr/sbin

FIRST_TARGETS := run stop test cluster build install

.PHONY: help
help: ## Print this list
	@list() { awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST); }; \
	echo "To use FrameDB:"; for target in $(FIRST_TARGETS); do list | grep "^  $$target "; done; \
	echo; echo "To develop and release it:"; list | grep -v $(FIRST_TARGETS:%=-e '^  % ')

.PHONY: setup
setup: ## Install what is missing: Redis, MariaDB, ffmpeg, curl, a C compiler and Python's venv, with apt-get; it removes nothing
	@internal/dev/setup.sh

.PHONY: setup-servers
setup-servers:
	@internal/dev/setup.sh servers

.PHONY: setup-galera
setup-galera:
	@internal/dev/require.sh /usr/lib/galera/libgalera_smm.so galera-4 || echo "Continuing without Galera, which only --copies 3 needs" >&2

.PHONY: build
build: ## Build bin/framedb
	@internal/dev/step.sh build "Building bin/framedb" deploy/build.sh $(VERSION) bin/framedb

.PHONY: install
install: build ## Install the agent as a service of systemd (root; PREFIX=/usr, DESTDIR= for a package)
	install -D bin/framedb $(DESTDIR)$(PREFIX)/bin/framedb
	install -D -m 644 deploy/package/framedb.service $(DESTDIR)/lib/systemd/system/framedb.service
	sed -i 's|/usr/bin/framedb|$(PREFIX)/bin/framedb|' $(DESTDIR)/lib/systemd/system/framedb.service
	[ -e $(DESTDIR)/etc/framedb/agent.yaml ] || install -D -m 644 deploy/package/agent.yaml $(DESTDIR)/etc/framedb/agent.yaml
	[ -n "$(DESTDIR)" ] || deploy/package/postinstall.sh

.PHONY: deb
deb: build ## Build bin/framedb_VERSION_ARCH.deb
	deploy/package/deb.sh $(VERSION) $$(go env GOARCH) bin/framedb bin

.PHONY: image
image: ## Build the container image bin/image/framedb.tar, without Docker (IMAGE=HOST/NAME:TAG)
	@deploy/image.sh $(VERSION) $(IMAGE) bin/image

.PHONY: run
run: setup-servers setup-galera build ## Build FrameDB, start an agent in the background, and run the demo
	@internal/dev/run.sh

.PHONY: stop
stop: ## Stop the agent of `make run` and its servers, and keep their data
	@internal/dev/stop.sh

.PHONY: cluster
cluster: setup-servers setup-galera build ## Run N=5 agents on this machine as one FrameDB, in the foreground: Ctrl-C ends all
	@exec internal/dev/cluster.sh $(N)

.PHONY: test
test: test-tools $(if $(WITH_SLOW),browser) ## Install the tools of the tests, and run the store's quick tests and the README's examples
	@internal/dev/parts.sh python-agent $(if $(WITH_SLOW),test-go-both+python-newest,test-go-store+python-store)

.PHONY: clean
clean: ## Remove what was built, and the agent of `make run` with its data
	@internal/dev/stop.sh --delete
	rm -rf bin

include internal/dev/targets.mk
