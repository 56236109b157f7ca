# The release stands in cmd/nova-evac/VERSION, and nowhere else.
VERSION := $(shell cmd/nova-evac/packaging/version.sh)
COMMIT := $(shell git rev-parse HEAD 2>/dev/null)
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null)
# A distribution may say others: make build CGO_ENABLED=1 GOFLAGS=-buildmode=pie LDFLAGS=...
LDFLAGS = -s -w
export CGO_ENABLED = 0
# urfave/cli's own manual pages are not used, and their tables cost each process a megabyte.
TAGS = urfave_cli_no_docs
# What fails fails, also at the head of a pipe.
SHELL = /bin/bash
.SHELLFLAGS = -o pipefail -c
# Not -buildvcs: it finds nothing in a git worktree or a tarball, and the same commit would
# give other bytes there.
STAMP = -X main.version=$(VERSION) -X main.commit=$(COMMIT) -X main.date=$(SOURCE_DATE_EPOCH)

.PHONY: build install install-compat uninstall-compat packages demo test test-guests test-all lanes chaos soak bench lab-up lab-down clean

build: bin/nova-evac bin/novasim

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
install: build
	install -d $(SBIN) $(OCF)
	install bin/nova-evac $(SBIN)/nova-evac
	ln -sfn nova-evac $(SBIN)/fence_nova_evac
	ln -sfn nova-evac $(SBIN)/fence_nova_patience
	ln -sfn ../../../../sbin/nova-evac $(OCF)/nova-evacuate

# Have nova-evac answer in the place of fence_compute, fence_evacuate and NovaEvacuate. What was there
# is kept beside it, as NAME.distrib: docs/moving-over.md. make install-compat DESTDIR=dir
COMPAT = $(SBIN)/fence_compute $(SBIN)/fence_evacuate $(OCF)/NovaEvacuate
install-compat: build
	install -d $(SBIN) $(OCF)
	install bin/nova-evac $(SBIN)/nova-evac
	for old in $(COMPAT); do if [ -e $$old ] && [ ! -L $$old ]; then mv $$old $$old.distrib || exit 1; fi; done
	ln -sfn nova-evac $(SBIN)/fence_compute
	ln -sfn nova-evac $(SBIN)/fence_evacuate
	ln -sfn ../../../../sbin/nova-evac $(OCF)/NovaEvacuate

uninstall-compat:
	for old in $(COMPAT); do if [ -L $$old ]; then rm $$old; fi; if [ -e $$old.distrib ]; then mv $$old.distrib $$old; fi; done

# make packages DIST=dir GOARCH=arm64
packages: build
	VERSION='$(VERSION)' SOURCE_DATE_EPOCH='$(SOURCE_DATE_EPOCH)' STAMP='$(STAMP)' cmd/nova-evac/packaging/build.sh $(or $(DIST),dist)

demo: build
	test/demo.sh

test: build
	test/run.sh

test-guests: build
	test/run.sh guests

test-all: build
	test/run.sh all

# make lanes LANE=sid RUN=TestStorm
lanes: build
	test/lanes/run.sh $(or $(LANE),trixie) $(if $(RUN),-test.run '$(RUN)')

# make chaos SEEDS=10000 TROUBLES=3
chaos:
	go test ./test/chaos -count=1 -run TestChaos -seeds $(or $(SEEDS),2000) -troubles $(or $(TROUBLES),1) -timeout 1h -v | grep -v '^ *\(===\|---\)'

# make soak HOURS=2
soak: build
	go test ./test/e2e -count=1 -run TestSoak -soak $(or $(HOURS),2)h -timeout 99h -v

# make bench PARTS=engine UPDATE=yes: and write the results into docs/reference/benchmarks.md
bench: build
	go run ./test/bench $(if $(UPDATE),-update) $(PARTS)

lab-up: build
	test/lab/up.sh $(if $(filter --config none,$(LAB_ARGS)),,--example) $(LAB_ARGS)

lab-down:
	test/lab/down.sh

clean:
	rm -rf bin dist demo-report.html report.html
