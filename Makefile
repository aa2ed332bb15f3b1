# FrameDB. `make help` lists the targets.

SHELL       := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

VERSION     ?= $(or $(shell deploy/version.sh),$(error no version))
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
ACTIONLINT  := github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
IMAGE       ?= localhost/framedb:$(VERSION)
PREFIX      ?= /usr
BENCH_ARGS  ?=
E2E_ARGS    ?=
ENGINES     ?=
FUZZTIME    ?= 10s
N           ?= 5
COUNT       ?= 30
SEED        ?= 1
SOAK        ?= 1h
SOAK_GROUPS ?= 5m
SERVERS     ?= redis-server=7.4 redis-server=8.8 valkey-server=9.1
PACKAGES    ?= ./...
FFMPEG      ?= ffmpeg
FFMPEGS     ?= ffmpeg=5.1 ffmpeg=6.1 ffmpeg=7.1 ffmpeg=8 ffmpeg=9
MYSQL       ?= mysql-server=9.6.0

# SLOW=1 adds the gate's other tests to `make test`, so that Python's run beside both tiers of Go's.
WITH_SLOW := $(filter-out 0,$(SLOW))
WITH_RACE := $(filter-out 0,$(RACE))

# deploy/build.sh explains the flags. Only the race detector needs cgo; all other targets share one build cache.
export GOFLAGS     := $(file <deploy/goflags)
export CGO_ENABLED := 0
soak: export CGO_ENABLED := 1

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
	@deploy/dev/setup.sh

.PHONY: setup-servers
setup-servers:
	@deploy/dev/setup.sh servers

.PHONY: build
build: ## Build bin/framedb
	@deploy/dev/step.sh build "Building bin/framedb" deploy/build.sh $(VERSION) bin/framedb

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

.PHONY: release
release: setup ## Build bin/release: binaries, packages and an image for amd64 and arm64, the wheel, SBOMs, checksums
	rm -rf bin/release
	deploy/release.sh bin/release

.PHONY: image
image: ## Build the container image bin/image/framedb.tar, without Docker (IMAGE=HOST/NAME:TAG)
	@deploy/image.sh $(VERSION) $(IMAGE) bin/image

.PHONY: run
run: setup-servers build ## Build FrameDB, start an agent in the background, and run the demo
	@deploy/dev/run.sh

.PHONY: stop
stop: ## Stop the agent of `make run` and its servers, and delete their data
	@deploy/dev/stop.sh

.PHONY: cluster
cluster: setup-servers build ## Run N=5 agents on this machine as one FrameDB, in the foreground: Ctrl-C ends all
	@exec deploy/dev/cluster.sh $(N)

.PHONY: test-changed test-short
test-changed: test-tools ## Run the Go tests of the packages that differ from the last landed commit, and of their importers (BASE=COMMIT)
	@deploy/dev/test-go.sh changed | deploy/dev/summarize.py
test-short: test-changed

.PHONY: test
test: test-tools ## Install the tools of the tests, and run the store's quick tests and the README's examples
	@deploy/dev/parts.sh python-agent $(if $(WITH_SLOW),test-go-both+python-newest,test-go-store+python-store)

.PHONY: test-quick
test-quick: test-tools ## Run all quick tests of Go and Python, also those of jobs and cameras (RACE=1: with the race detector)
	@deploy/dev/parts.sh python-agent test-go+python-quick

.PHONY: test-go
test-go: test-tools ## Run the quick Go tests alone
	@deploy/dev/test-go.sh test | deploy/dev/summarize.py $(if $(and $(WITH_SLOW),$(WITH_RACE)),race)

.PHONY: test-system
test-system: test-tools ## Run the slow tests of Go and Python, the other system tests, the web UI's, and the models (RACE=1)
	@deploy/dev/parts.sh python-agent test-go-system+python-slow test-sqlite

# Kubernetes' probes time out beside other tests, so only builds run beside it.
# The models with the race detector keep two cores busy, so they run alone too.
.PHONY: test-wide
test-wide: test-tools sandbox ## Run what the gate leaves out: all tests on Kubernetes, all slow Go tests with the race detector, the older releases, the oldest Python, the newest ffmpeg and MinIO (as e2e)
	@KEEP_GOING=1 deploy/dev/parts.sh python-agent e2e+idle:releases test-go-wide python-oldest+test-ffmpeg test-minio

.PHONY: test-sqlite
test-sqlite: setup ## Run the suites of objects, buckets, links, jobs and backups again, on SQLite
	@export FRAMEDB_TEST_ENGINE=sqlite; \
	{ go test -json -vet=off ./internal/storage/buckets ./internal/storage/links ./internal/jobs; \
	  go test -json -vet=off -run TestBackupOfABucket ./internal/storage/backup; } | deploy/dev/summarize.py

.PHONY: test-go-store test-go-both test-go-system test-go-gate test-go-wide
test-go-store:
	@deploy/dev/test-go.sh store | deploy/dev/summarize.py
test-go-both:
	@KEEP_GOING=1 deploy/dev/parts.sh test-go test-go-gate
test-go-system:
	@deploy/dev/test-go.sh system | deploy/dev/summarize.py
test-go-gate:
	@RACE=0 deploy/dev/test-go.sh gate | deploy/dev/summarize.py gate
test-go-wide:
	@RACE=1 deploy/dev/test-go.sh wide | deploy/dev/summarize.py

.PHONY: releases
releases:
	@deploy/dev/step.sh releases "Building the releases" go test -vet=off -count 1 -timeout 0 -run TestReleasesAreBuilt ./internal/testkit/agenttest

.PHONY: test-tools
test-tools: setup
	@deploy/dev/require.sh git git
	@deploy/dev/require.sh chromium chromium
	@deploy/dev/require.sh ip iproute2
	@deploy/dev/require.sh mkfs.ext4 e2fsprogs
	@deploy/dev/require.sh mkfs.exfat exfatprogs
	@deploy/dev/require.sh mount.exfat-fuse exfat-fuse
	@deploy/dev/require.sh rsync rsync
	@deploy/dev/require.sh rclone rclone

.PHONY: test-servers
test-servers: test-tools ## Run the Go tests on other versions of Redis, on Valkey, MySQL and each ffmpeg, from conda-forge (SERVERS=, PACKAGES=./..., MYSQL=, FFMPEGS=)
	for server in $(SERVERS); do deploy/dev/with-server.sh $$server go test -count 1 -timeout 30m $(PACKAGES); done
	for server in $(MYSQL); do deploy/dev/with-server.sh $$server go test -count 1 -timeout 30m ./internal/storage/sqlstore; done
	deploy/dev/with-server.sh seaweedfs go test -count 1 -tags seaweedfs ./internal/testkit/s3test
	deploy/dev/with-server.sh seaweedfs go test -count 1 -tags seaweedfs -run SeaweedFS ./internal/systemtest/buckets
	@$(MAKE) --no-print-directory test-ffmpeg FFMPEG="$(FFMPEGS)"

.PHONY: test-ffmpeg
test-ffmpeg: setup ## Run the tests of video and recording with the newest ffmpeg from conda-forge (FFMPEG=ffmpeg=7.1)
	for ffmpeg in $(FFMPEG); do \
	  deploy/dev/with-server.sh $$ffmpeg go test -json -count 1 -vet=off -timeout 60m -parallel 8 ./internal/video ./internal/video/rawjpeg ./internal/video/recording ./actors/recorder | deploy/dev/summarize.py; done

.PHONY: test-nginx
test-nginx: setup python-agent ## Test consumers behind nginx from conda-forge, with the manual's configuration
	deploy/dev/with-server.sh nginx python3 client/python/check.py test newest tests/test_proxy.py

.PHONY: test-minio
test-minio: setup python-agent ## Test jobs on s3:// and AWS's chain of credentials against MinIO from conda-forge, in a network without a route out
	deploy/dev/with-server.sh minio-server python3 client/python/check.py test newest tests/test_job_s3.py

.PHONY: test-models
test-models: setup python-agent ## Run the examples with real models; it downloads PyTorch, and the models from Hugging Face
	@python3 client/python/check.py models

.PHONY: test-install
test-install: setup ## Run the README, the jobs with models and the tutorial outside the checkout: with `go install` and pip from git, with the .deb, and with the wheel on a minimal Debian (sudo)
	@deploy/dev/test-install.sh

.PHONY: test-deploy
test-deploy: ## Follow the manual with a real Docker and a real systemd, in a lab without a route out (sudo; ENGINES=compose or systemd)
	@deploy/deploytest/run.sh $(ENGINES)

.PHONY: test-tidb
test-tidb: setup ## Run the tests of persistent instances on the tidb-server in PATH, as root
	deploy/dev/test-tidb.sh

.PHONY: test-replicated
test-replicated: setup ## Follow docs/operations/high-availability.md on three servers that lose disks and power (sudo); kill nodes of Galera and SeaweedFS during puts
	@deploy/dev/with-server.sh garage=2.2.0 deploy/deploytest/replicated.sh
	@deploy/dev/require.sh /usr/lib/galera/libgalera_smm.so galera-4
	deploy/dev/with-server.sh seaweedfs go test -count 1 -timeout 30m -v -parallel 1 -tags replicated -skip TestRecipe ./internal/systemtest/replicated

.PHONY: python
python: setup python-agent ## Test the Python package alone, with the oldest and the newest Python that there are
	@deploy/dev/require.sh rclone rclone
	@deploy/dev/parts.sh python-newest+python-oldest

# They install nothing with apt-get, because they run beside Go's tests, and only one apt-get can run at a time.
.PHONY: python-store python-quick python-slow python-newest python-oldest
python-store python-quick python-slow python-newest python-oldest: python-%:
	@python3 client/python/check.py test $*

# `make test` builds it first, because the releases that Go's tests build need the same dependencies.
.PHONY: python-agent
python-agent:
	@deploy/dev/step.sh python-agent "Building the agent for Python's tests" deploy/build.sh dev .cache/python/framedb

.PHONY: e2e
e2e: ## Run the tests on a real Kubernetes of three nodes on this machine (sudo, micromamba; E2E_ARGS="-v -run TestClusterScales")
	@deploy/e2e/run.sh $(E2E_ARGS)

.PHONY: e2e-chart
e2e-chart: ## Install the chart on that Kubernetes, and run a job (as e2e)
	@E2E_CHART=1 deploy/e2e/run.sh

.PHONY: e2e-slow
e2e-slow: ## Follow Kubernetes through upgrades, reinstalls, a full disk, and replaced or lost nodes (as e2e, and loop devices; E2E_ARGS=TestName)
	@E2E_SLOW=1 deploy/e2e/run.sh $(E2E_ARGS)

.PHONY: lint-tools
lint-tools:
	@deploy/dev/require.sh shellcheck shellcheck
	@deploy/dev/require.sh luacheck lua-check
	@deploy/dev/require.sh npm npm

.PHONY: lint
lint: lint-tools ## Check formatting, go.mod, vet, staticcheck, the client on Windows and macOS; ruff and mypy for Python; shell, Lua, JavaScript, workflows
	@unformatted=$$(gofmt -l .); [ -z "$$unformatted" ] || { echo "not gofmt'ed: $$unformatted"; exit 1; }
	go mod tidy -diff
	go vet ./...
	GOOS=windows go build ./client/...
	GOOS=darwin go build ./client/...
	go vet -tags e2e,chart,slow ./deploy/e2e
	go vet -tags deploy ./deploy/deploytest
	go vet -tags replicated ./internal/systemtest/replicated
	go run $(STATICCHECK) ./...
	@deploy/dev/lint-scripts.sh
	go run $(ACTIONLINT)
	@python3 client/python/check.py lint

.PHONY: docs
docs: ## Generate the references of commands, routes, metrics and the Python API in docs/reference
	python3 client/python/reference.py
	go test ./agent ./httpapi ./internal/archtest -run 'Test(Command|Route|Metric)Reference' -update

.PHONY: screenshots
screenshots: test-tools python-agent ## Run the tutorial and the manual's detector, and save pictures of the web UI in docs/images
	go test -c -o .cache/screenshots.test httpapi/pagetest/{browser,chromium,user,screenshots}_test.go
	python3 client/python/check.py page docs/cameras/tutorial.md \
	  'FRAMEDB_TEST_PAGE=http://127.0.0.1:5000/ FRAMEDB_TEST_SHOTS="$(CURDIR)/docs/images" "$(CURDIR)/.cache/screenshots.test" -test.run Manual'
	FRAMEDB_TEST_SCREENSHOTS="$(CURDIR)/.cache/screenshots.test" FRAMEDB_TEST_SHOTS="$(CURDIR)/docs/images" python3 client/python/check.py models -k manual_program
	mkdir -p .cache/shots
	FRAMEDB_TEST_SHOTS="$(CURDIR)/.cache/shots" go test -count=1 -run 'TestPageShowsObjectsWithTheirResults|TestStoreViews' ./httpapi/pagetest
	cp .cache/shots/job-small.png docs/images/job.png
	cp .cache/shots/layout-store-overview.png docs/images/overview.png
	cp .cache/shots/layout-store-cluster.png docs/images/cluster.png

.PHONY: bench
bench: setup build ## Measure: a table with ratios against named peers (BENCH_ARGS="-h" for its flags)
	go run ./internal/bench $(BENCH_ARGS)

.PHONY: fuzz
fuzz: setup ## Run each fuzz target for FUZZTIME (10s)
	@for pkg in $$(grep -rl --include='*_test.go' 'func Fuzz' . | xargs -n1 dirname | sort -u); do \
	  for f in $$(grep -rhoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*' $$pkg | awk '{print $$2}'); do \
	    echo "$$pkg $$f"; go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) $$pkg; done; done

.PHONY: mutants
mutants: setup sandbox ## Mutate the lines that are new since BASE=COMMIT, and list what no test notices (PATHS=, TESTS=, COUNT=30, SEED=1)
	@PYTHONPATH=deploy/dev python3 -B deploy/dev/mutants --count $(COUNT) --seed $(SEED) --paths $(PATHS) --tests $(TESTS)

.PHONY: sandbox
sandbox:
	@deploy/dev/require.sh bwrap bubblewrap

.PHONY: soak
soak: setup ## Let programs work for SOAK (1h) while agent, Redis and clients are killed; the models of groups, jobs and clusters as long; the groups' other faults for SOAK_GROUPS (5m)
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v -run TestSystemSurvivesRandomFaults ./internal/soak
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v -run 'TestGroupsDeliverOrCount|TestFleetDeliversOrCounts' ./internal/soak/groups
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v ./internal/soak/jobs
	$(MAKE) soak-checkpoints
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v ./internal/soak/clusters
	FRAMEDB_TEST_SOAK=$(SOAK_GROUPS) go test -race -count 1 -timeout 0 -v -parallel 3 -run TestSoak ./actors/groups ./internal/systemtest/consumers ./internal/systemtest/clusters

.PHONY: soak-checkpoints
soak-checkpoints: python-agent ## Run the model of checkpoint directories for SOAK (1h); FRAMEDB_TEST_SEED repeats a run
	FRAMEDB_TEST_SOAK=$(SOAK) python3 client/python/check.py test newest tests/test_checkpoint_model.py -s --timeout 0 -o faulthandler_timeout=0
	@grep FRAMEDB_TEST_SEED .cache/python/newest.log

.PHONY: clean
clean: ## Remove what was built
	rm -rf bin
