# The targets that develop and release FrameDB. The Makefile includes this file.

STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
ACTIONLINT  := github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
BENCH_ARGS  ?=
E2E_ARGS    ?=
ENGINES     ?=
FUZZTIME    ?= 10s
COUNT       ?= 30
SEED        ?= 1
SOAK        ?= 1h
SOAK_GROUPS ?= 5m
SERVERS     ?= redis-server=7.4 redis-server=8.8 valkey-server=9.1
PACKAGES    ?= ./...
FFMPEG      ?= ffmpeg
FFMPEGS     ?= ffmpeg=5.1 ffmpeg=6.1 ffmpeg=7.1 ffmpeg=8 ffmpeg=9
MYSQL       ?= mysql-server=9.6.0

WITH_RACE := $(filter-out 0,$(RACE))

# The race detector needs cgo.
soak: export CGO_ENABLED := 1

.PHONY: release
release: setup setup-galera ## Build bin/release: binaries, packages and an image for amd64 and arm64, the wheel, SBOMs, checksums
	rm -rf bin/release
	deploy/release.sh bin/release

.PHONY: test-changed test-short
test-changed: browser ## Run the Go tests of the packages that differ from the last landed commit, and of their importers (BASE=COMMIT)
	@internal/dev/test-go.sh changed | internal/dev/summarize.py
test-short: test-changed

.PHONY: test-quick
test-quick: test-tools ## Run all quick tests of Go and Python, also those of jobs and cameras (RACE=1: with the race detector)
	@internal/dev/parts.sh python-agent test-go+python-quick

.PHONY: test-go
test-go: test-tools ## Run the quick Go tests alone
	@internal/dev/test-go.sh test | internal/dev/summarize.py $(if $(and $(WITH_SLOW),$(WITH_RACE)),race)

.PHONY: test-system
test-system: browser ## Run the slow tests of Go and Python, the other system tests, the web UI's, and the models (RACE=1)
	@internal/dev/parts.sh python-agent test-go-system+python-slow test-sqlite

# Kubernetes' probes time out beside other tests, so only builds run beside it.
# The models with the race detector keep two cores busy, so they run alone too.
.PHONY: test-wide
test-wide: browser sandbox ## Run what the gate leaves out: all tests on Kubernetes, all slow Go tests with the race detector, the older releases, the next Python, the newest ffmpeg and MinIO (as e2e)
	@KEEP_GOING=1 internal/dev/parts.sh python-agent e2e+idle:releases test-go-wide python-next+test-ffmpeg test-minio

.PHONY: test-sqlite
test-sqlite: setup ## Run the suites of objects, buckets, links, jobs and backups again, on SQLite
	@export FRAMEDB_TEST_ENGINE=sqlite; \
	{ go test -json -vet=off ./internal/persistent/buckets/... ./internal/persistent/links ./internal/jobs; \
	  go test -json -vet=off -run 'TestBackupOfABucket|TestRESTPassesStoreSuiteOnABucket|TestLocalConnection$$' ./internal/transfer/backup ./httpapi; } | internal/dev/summarize.py

.PHONY: test-go-store test-go-both test-go-system test-go-gate test-go-wide
test-go-store:
	@internal/dev/test-go.sh store | internal/dev/summarize.py
test-go-both:
	@KEEP_GOING=1 internal/dev/parts.sh test-go test-go-gate
test-go-system:
	@internal/dev/test-go.sh system | internal/dev/summarize.py
test-go-gate:
	@RACE=0 internal/dev/test-go.sh gate | internal/dev/summarize.py gate
test-go-wide:
	@RACE=1 internal/dev/test-go.sh wide | internal/dev/summarize.py

.PHONY: releases
releases:
	@internal/dev/step.sh releases "Building the releases" go test -vet=off -count 1 -timeout 0 -run TestReleasesAreBuilt ./internal/test/testkit/agenttest

.PHONY: test-tools
test-tools: setup
	@internal/dev/require.sh git git
	@internal/dev/require.sh ip iproute2
	@internal/dev/require.sh mkfs.ext4 e2fsprogs
	@internal/dev/require.sh mkfs.exfat exfatprogs
	@internal/dev/require.sh mount.exfat-fuse exfat-fuse
	@internal/dev/require.sh rsync rsync
	@internal/dev/require.sh rclone rclone
	@internal/dev/require.sh /usr/lib/galera/libgalera_smm.so galera-4

# Only the tests of the web UI need a browser.
.PHONY: browser
browser: test-tools
	@internal/dev/require.sh chromium chromium

.PHONY: test-servers
test-servers: browser ## Run the Go tests on other versions of Redis, on Valkey, MySQL and each ffmpeg, from conda-forge (SERVERS=, PACKAGES=./..., MYSQL=, FFMPEGS=)
	for server in $(SERVERS); do internal/dev/with-server.sh $$server go test -count 1 -timeout 30m $(PACKAGES); done
	for server in $(MYSQL); do internal/dev/with-server.sh $$server go test -count 1 -timeout 30m ./internal/persistent/sqlstore; done
	internal/dev/with-server.sh seaweedfs go test -count 1 -tags seaweedfs ./internal/test/testkit/s3test
	internal/dev/with-server.sh seaweedfs go test -count 1 -tags seaweedfs -run SeaweedFS ./internal/test/system/buckets
	@$(MAKE) --no-print-directory test-ffmpeg FFMPEG="$(FFMPEGS)"

.PHONY: test-ffmpeg
test-ffmpeg: setup ## Run the tests of video and recording with the newest ffmpeg from conda-forge (FFMPEG=ffmpeg=7.1)
	for ffmpeg in $(FFMPEG); do \
	  internal/dev/with-server.sh $$ffmpeg go test -json -count 1 -vet=off -timeout 60m -parallel 8 ./internal/cameras/video ./internal/cameras/rawjpeg ./internal/cameras/recording ./internal/cameras/recorder | internal/dev/summarize.py; done

.PHONY: test-nginx
test-nginx: setup python-agent ## Test consumers behind nginx from conda-forge, with the manual's configuration
	internal/dev/with-server.sh nginx python3 client/python/check.py test newest tests/test_proxy.py

.PHONY: test-minio
test-minio: setup python-agent ## Test jobs on s3:// and AWS's chain of credentials against MinIO from conda-forge, in a network without a route out
	internal/dev/with-server.sh minio-server python3 client/python/check.py test newest tests/test_job_s3.py

.PHONY: test-libraries
test-libraries: setup python-agent ## Write through framedb:// with pandas, pyarrow, DuckDB, Dask, xarray, Zarr, datasets, PyTorch and Lightning; it downloads them
	@python3 client/python/check.py libraries

.PHONY: test-models
test-models: setup python-agent ## Run the examples with real models; it downloads PyTorch, and the models from Hugging Face
	@python3 client/python/check.py models

.PHONY: test-install
test-install: setup ## Run the README, the jobs with models and the tutorial outside the checkout: with `go install` and pip from git, with the .deb, and with the wheel on a minimal Debian (sudo)
	@internal/dev/test-install.sh

.PHONY: test-deploy
test-deploy: ## Test the last commit with a real Docker and a real systemd, in a lab without a route out; it keeps several GB in ~/.cache/framedb-deploy (sudo, cgroup v1; ENGINES=compose or systemd)
	@internal/test/system/deploytest/run.sh $(ENGINES)

.PHONY: test-tidb
test-tidb: setup ## Run the tests of persistent instances on the tidb-server in PATH, as root
	internal/dev/test-tidb.sh

.PHONY: test-replicated
test-replicated: setup ## Run the long scenarios of three copies and of moves, and kill nodes of an external Galera and of SeaweedFS during puts (sudo, micromamba, loop devices)
	@internal/dev/require.sh /usr/lib/galera/libgalera_smm.so galera-4
	internal/dev/with-server.sh seaweedfs go test -count 1 -timeout 30m -v -parallel 1 -tags replicated ./internal/test/system/replicated
	go test -count 1 -timeout 60m -v -parallel 1 -tags replicated ./internal/test/system/copies

.PHONY: python
python: setup python-agent ## Test the Python package alone, with the Python of .python-version
	@internal/dev/require.sh rclone rclone
	@internal/dev/parts.sh python-newest

# They install nothing with apt-get, because they run beside Go's tests, and only one apt-get can run at a time.
.PHONY: python-store python-quick python-slow python-newest python-next
python-store python-quick python-slow python-newest python-next: python-%:
	@python3 client/python/check.py test $*

# `make test` builds it first, because the releases that Go's tests build need the same dependencies.
.PHONY: python-agent
python-agent:
	@internal/dev/step.sh python-agent "Building the agent for Python's tests" deploy/build.sh dev .cache/python/framedb

.PHONY: e2e
e2e: ## Run the tests on a real Kubernetes of three nodes on this machine (sudo, micromamba; E2E_ARGS="-v -run TestClusterScales")
	@internal/test/system/e2e/run.sh $(E2E_ARGS)

.PHONY: e2e-chart
e2e-chart: ## Install the chart on that Kubernetes, and run a job (as e2e)
	@E2E_CHART=1 internal/test/system/e2e/run.sh

.PHONY: e2e-slow
e2e-slow: ## Follow Kubernetes through upgrades, reinstalls, a full disk, and replaced or lost nodes (as e2e, and loop devices; E2E_ARGS=TestName)
	@E2E_SLOW=1 internal/test/system/e2e/run.sh $(E2E_ARGS)

.PHONY: lint-tools
lint-tools:
	@internal/dev/require.sh shellcheck shellcheck
	@internal/dev/require.sh luacheck lua-check
	@internal/dev/require.sh npm npm

.PHONY: lint
lint: lint-tools ## Check formatting, go.mod, vet, staticcheck, the client on Windows and macOS; ruff and mypy for Python; shell, Lua, JavaScript, workflows
	@unformatted=$$(gofmt -l .); [ -z "$$unformatted" ] || { echo "not gofmt'ed: $$unformatted"; exit 1; }
	go mod tidy -diff
	go vet ./...
	GOOS=windows go build ./client/...
	GOOS=darwin go build ./client/...
	go vet -tags e2e,chart,slow ./internal/test/system/e2e
	go vet -tags deploy ./internal/test/system/deploytest
	go vet -tags replicated ./internal/test/system/replicated ./internal/test/system/copies
	go run $(STATICCHECK) ./...
	@internal/dev/lint-scripts.sh
	go run $(ACTIONLINT)
	@python3 client/python/check.py lint

.PHONY: docs
docs: ## Generate the references of commands, routes, metrics and the Python API in docs/reference
	python3 client/python/reference.py
	go test ./agent ./httpapi ./internal/test/archtest -run 'Test(Command|Route|Metric)Reference' -update

.PHONY: screenshots
screenshots: browser python-agent ## Run the tutorial and the manual's detector, and save pictures of the web UI in docs/images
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
	go run ./internal/test/bench $(BENCH_ARGS)

.PHONY: fuzz
fuzz: setup ## Run each fuzz target for FUZZTIME (10s)
	@for pkg in $$(grep -rl --include='*_test.go' 'func Fuzz' . | xargs -n1 dirname | sort -u); do \
	  for f in $$(grep -rhoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*' $$pkg | awk '{print $$2}'); do \
	    echo "$$pkg $$f"; go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) $$pkg; done; done

.PHONY: mutants
mutants: setup sandbox ## Mutate the lines that are new since BASE=COMMIT, and list what no test notices (PATHS=, TESTS=, COUNT=30, SEED=1)
	@PYTHONPATH=internal/dev python3 -B internal/dev/mutants --count $(COUNT) --seed $(SEED) --paths $(PATHS) --tests $(TESTS)

.PHONY: sandbox
sandbox:
	@internal/dev/require.sh bwrap bubblewrap

.PHONY: soak
soak: setup ## Let programs work for SOAK (1h) while agent, Redis and clients are killed; the models of objects, groups, jobs and clusters as long; the groups' other faults for SOAK_GROUPS (5m)
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v -run TestSystemSurvivesRandomFaults ./internal/test/soak
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v -parallel 4 -run TestAnswersHoldWhileObjectsChange ./internal/test/soak/objects
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v -run 'TestGroupsDeliverOrCount|TestFleetDeliversOrCounts' ./internal/test/soak/groups
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v ./internal/test/soak/jobs
	$(MAKE) soak-checkpoints
	FRAMEDB_TEST_SOAK=$(SOAK) go test -race -count 1 -timeout 0 -v ./internal/test/soak/clusters
	FRAMEDB_TEST_SOAK=$(SOAK_GROUPS) go test -race -count 1 -timeout 0 -v -parallel 3 -run TestSoak ./internal/cameras/groups ./internal/test/system/consumers ./internal/test/system/clusters

.PHONY: soak-checkpoints
soak-checkpoints: python-agent ## Run the model of checkpoint directories for SOAK (1h); FRAMEDB_TEST_SEED repeats a run
	FRAMEDB_TEST_SOAK=$(SOAK) python3 client/python/check.py test newest tests/test_checkpoint_model.py -s --timeout 0 -o faulthandler_timeout=0
	@grep FRAMEDB_TEST_SEED .cache/python/newest.log
