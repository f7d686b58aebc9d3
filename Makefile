# modernc.org/sqlite/lib is machine-translated C that runs ten times slower under the race
# detector. Exclude only that package: excluding more hides synchronization from the detector.
RACE = -race -gcflags=modernc.org/sqlite/lib=-race=false

# CI=true turns a missing server into a failure. Most tests wait for servers, so more of them
# run at once than there are cores.
TEST = CI=true GORACE=atexit_sleep_ms=0 go test -vet=off -count 1 -parallel 4

PORTABLE = ./cmd/piton/... ./lab/... ./sqlite/... ./internal/process ./internal/machine
MINUTES = 2

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-14s %s\n", $$1, $$2 }' Makefile

test: ## Install missing servers; run unit, conformance and CLI tests
	sh internal/servertest/install.sh
	$(TEST) $(RACE) -p 3 -timeout 20m -skip '^TestLong' work

test-long: ## Run fault campaigns, scale tests, models, mutants and the portable build
	sh internal/servertest/install.sh long
	$(TEST) $(RACE) -p 3 -timeout 50m -tags etcdserver -run '^TestLong' work
	$(TEST) -tags piton_portable -skip '^TestLong' $(PORTABLE)

lint: ## Check formatting and workflows; run vet, staticcheck and pitonvet
	! go run mvdan.cc/gofumpt@v0.9.2 -l . | grep .
	go vet -tags etcdserver work
	go run honnef.co/go/tools/cmd/staticcheck@v0.7.0 work
	go run ./vet/cmd/pitonvet work
	go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

cross-vet: ## Run vet for macOS and Windows
	GOOS=darwin GOARCH=arm64 go vet -trimpath ./... $(PORTABLE)
	GOOS=windows go vet -gcflags='all=-N -l' ./... $(PORTABLE)

release-check: ## Install the CLI and each module of HEAD from a local module proxy
	go run ./internal/release check

snapshot: ## Build archives and Debian packages into dist/ (needs goreleaser)
	goreleaser release --snapshot --clean

bench: ## Measure and rewrite docs/benchmarks.md
	sh internal/servertest/install.sh
	go test -count 1 -v -timeout 60m ./internal/bench -rounds 5 -ops 2000 -leases 100000 -write

mysql: ## Run the end-to-end tests on MySQL: make mysql MYSQLD=/usr/sbin/mysqld
	sh internal/servertest/install.sh long
	PITON_MYSQLD=$(MYSQLD) $(TEST) -timeout 45m ./internal/e2e

soak: ## Inject random faults into every backend: make soak MINUTES=30
	sh internal/servertest/install.sh
	go run ./cmd/piton prove --soak $(MINUTES)m

.PHONY: help test test-long lint cross-vet release-check snapshot bench mysql soak
