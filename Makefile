# The release stands in cmd/nova-evac/VERSION, and nowhere else.
VERSION := $(shell cmd/nova-evac/packaging/version.sh)
COMMIT := $(shell git rev-parse HEAD 2>/dev/null)
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null)
# A distribution may say others: make build CGO_ENABLED=1 GOFLAGS=-buildmode=pie LDFLAGS=...
LDFLAGS = -s -w
export CGO_ENABLED = 0
# A plain `go test` skips the labs and the slow tests: see test/support/suite.
export NOVA_EVAC_TESTS = all
# urfave/cli's own manual pages are not used, and their tables cost each process a megabyte.
TAGS = urfave_cli_no_docs
# What fails fails, also at the head of a pipe.
SHELL = /bin/bash
.SHELLFLAGS = -o pipefail -c
# Not -buildvcs: it finds nothing in a git worktree or a tarball, and the same commit would
# give other bytes there.
STAMP = -X main.version=$(VERSION) -X main.commit=$(COMMIT) -X main.date=$(SOURCE_DATE_EPOCH)

.PHONY: help lint vuln unit build install install-compat uninstall-compat packages demo test test-release test-guests test-site test-all lanes chaos repeat models soak bench lab-up lab-down clean

build: bin/nova-evac bin/novasim ## build bin/nova-evac and bin/novasim

# Go knows what is out of date; make does not have to.
.PHONY: bin/nova-evac bin/novasim
bin/nova-evac: MAIN = ./cmd/nova-evac
bin/novasim: MAIN = ./test/novasim/cmd
bin/nova-evac bin/novasim:
	@[ -n "$$(go env GOTOOLCHAIN 2>/dev/null)" ] || { echo "this needs Go 1.21 or later, which fetches the one that go.mod names: https://go.dev/dl" >&2; exit 1; }
	go build -trimpath -buildvcs=false -tags '$(TAGS)' -ldflags '$(LDFLAGS) $(STAMP)' -o $@ $(MAIN)

SBIN = $(DESTDIR)/usr/sbin
OCF = $(DESTDIR)/usr/lib/ocf/resource.d/openstack
# make install DESTDIR=dir
install: build ## install the program and its agents (DESTDIR=dir)
	install -d $(SBIN) $(OCF)
	install bin/nova-evac $(SBIN)/nova-evac
	ln -sfn nova-evac $(SBIN)/fence_nova_evac
	ln -sfn nova-evac $(SBIN)/fence_nova_patience
	ln -sfn nova-evac $(SBIN)/fence_nova_rejoin
	ln -sfn ../../../../sbin/nova-evac $(OCF)/nova-evacuate

# Have nova-evac answer in the place of fence_compute, fence_evacuate and NovaEvacuate. What was there
# is kept beside it, as NAME.distrib: docs/moving-over.md. make install-compat DESTDIR=dir
COMPAT = $(SBIN)/fence_compute $(SBIN)/fence_evacuate $(OCF)/NovaEvacuate
install-compat: build ## install it in place of fence_compute, fence_evacuate and NovaEvacuate
	install -d $(SBIN) $(OCF)
	install bin/nova-evac $(SBIN)/nova-evac
	for old in $(COMPAT); do if [ -e $$old ] && [ ! -L $$old ]; then mv $$old $$old.distrib || exit 1; fi; done
	ln -sfn nova-evac $(SBIN)/fence_compute
	ln -sfn nova-evac $(SBIN)/fence_evacuate
	ln -sfn ../../../../sbin/nova-evac $(OCF)/NovaEvacuate

uninstall-compat: ## restore those three agents
	for old in $(COMPAT); do if [ -L $$old ]; then rm $$old; fi; if [ -e $$old.distrib ]; then mv $$old.distrib $$old; fi; done

# make packages DIST=dir GOARCH=arm64
packages: build ## build Debian and RPM packages and the Ansible collection, with SHA256SUMS (DIST=dir GOARCH=arm64)
	VERSION='$(VERSION)' SOURCE_DATE_EPOCH='$(SOURCE_DATE_EPOCH)' STAMP='$(STAMP)' TAGS='$(TAGS)' cmd/nova-evac/packaging/build.sh $(or $(DIST),dist)

demo: build ## evacuate a host of the simulated cloud; needs no root
	test/demo.sh

help: ## list these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-18s%s\n", $$1, $$2 }' $(MAKEFILE_LIST)

lint: ## run gofmt, go vet, staticcheck, shellcheck, flake8, mypy and ansible-lint
	@files=$$(gofmt -l .) && [ -z "$$files" ] || { echo "gofmt -w would change:" $$files >&2; exit 1; }
	go vet ./...
	go tool staticcheck ./...
	test/lint.sh

# Not part of `make test`: it downloads the vulnerability database. `go run` with a version leaves go.mod unchanged.
vuln: ## check for known vulnerabilities with govulncheck; needs the network
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -tags '$(TAGS)' ./cmd/nova-evac

# Most tests of cmd/nova-evac run whole evacuations in real time; `make test` has them.
unit: ## run the unit tests and the documentation's checks
	go test -p 4 ./pkg/... ./ocf ./test/support/wording
	go test ./cmd/nova-evac -run 'TestTheDoc|TestTheChange|TestTheReference|TestWhatIsNamed'

# Go's cache keeps packages apart by their flags. With those of `make build`, each is compiled once.
RUNNER = GOFLAGS="$$(go env GOFLAGS) -trimpath" exec go run -exec 'setpriv --pdeathsig TERM' ./test/runner

test: build ## run the tests for a submission; as root also on a real cluster
	@$(RUNNER) test

test-release: build ## run the tests for a release, on one commit, as root
	@$(RUNNER) release

test-guests: build ## test with real guests on libvirt and Ceph, as root
	@$(RUNNER) -topic guests all

test-site: build ## test the packages and the manual on Debian 13 under systemd, as root
	go test -count=1 -timeout 12h -v ./test/site

test-all: build ## run every test, or those of a topic (TOPIC=network RESUME=yes)
	@$(RUNNER) -topic '$(TOPIC)' $(if $(filter yes,$(RESUME)),-resume) all

# make lanes LANE=sid RUN=TestStorm
lanes: build ## test in another Debian release, as root (LANE=trixie RUN=TestStorm)
	test/lab/lanes/run.sh $(or $(LANE),trixie) $(if $(RUN),-test.run '$(RUN)')

# make chaos SEEDS=10000 TROUBLES=3
chaos: ## run the fault simulation (FIRST=1 SEEDS=2000 TROUBLES=1 CONFIG=broker,gate NIGHTLY=yes)
	go test ./test/chaos -count=1 -run TestChaos -first $(or $(FIRST),1) -seeds $(or $(SEEDS),2000) -troubles $(or $(TROUBLES),1) -config '$(CONFIG)' $(if $(NIGHTLY),-nightly) -timeout 2h -v | grep --line-buffered -v '^ *\(===\|---\)'

# The schedules of test/chaos replay exactly, and `make chaos` draws new ones.
repeat: ## repeat each test that uses synctest, with the race detector; needs gcc (EACH=5s PACKAGES=./pkg/agent/gate)
	dirs=$$(go list -f '{{.Dir}}' $(or $(PACKAGES),./...) | grep -v '/test/chaos$$') && go run ./test/runner/repeat -each $(or $(EACH),5s) $$dirs

models: ## verify the models of the gate and of takeovers; needs spin and gcc
	test/models/run.sh

# make soak HOURS=2
soak: build ## inject random faults into a real cluster, as root (HOURS=2)
	go test ./test/e2e -count=1 -run TestSoak -soak $(or $(HOURS),2)h -timeout 99h -v

# make bench PARTS=engine UPDATE=yes: and write the results into docs/reference/benchmarks.md
bench: build ## run the benchmarks (PARTS=engine UPDATE=yes)
	go run ./test/bench $(if $(UPDATE),-update) $(PARTS)

lab-up: build ## start the lab cluster, as root
	test/lab/up.sh $(if $(filter --config none,$(LAB_ARGS)),,--example) $(LAB_ARGS)

lab-down: ## stop the lab cluster
	test/lab/down.sh

clean: ## remove what was built
	rm -rf bin dist demo-report.html report.html
