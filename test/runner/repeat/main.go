// Command repeat runs each test that uses testing/synctest many times, with the race detector. Such a test takes no
// real time, but its outcome may depend on the order of goroutines that wake at the same instant.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

var budget = flag.Duration("each", 5*time.Second, "about how long to repeat each test")

func main() {
	log.SetFlags(0)
	flag.Parse()
	var errs []error
	for _, dir := range flag.Args() {
		errs = append(errs, repeatPackage(dir))
	}
	if err := errors.Join(errs...); err != nil {
		log.Fatal(err)
	}
}

// repeatPackage repeats the tests of the package in a directory, one on each CPU.
func repeatPackage(dir string) error {
	tests, err := findTests(dir)
	if err != nil || len(tests) == 0 {
		return err
	}
	scratch, err := os.MkdirTemp("", "repeat")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	binary := filepath.Join(scratch, "test")
	build := exec.Command("go", "test", "-c", "-race", "-vet=off", "-o", binary)
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=1")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the tests of %s: %w\n%s", dir, err, out)
	}
	var total atomic.Int64
	var workers errgroup.Group
	workers.SetLimit(runtime.NumCPU())
	errs := make([]error, len(tests))
	for n, test := range tests {
		workers.Go(func() error {
			runs, err := repeatTest(binary, dir, test)
			total.Add(int64(runs))
			errs[n] = err
			return nil
		})
	}
	_ = workers.Wait() // a failure must not end the other tests
	log.Printf("%s: %d runs of %d tests", dir, total.Load(), len(tests))
	return errors.Join(errs...)
}

// repeatTest doubles the number of runs while that fits into the budget, and returns how many have passed.
func repeatTest(binary, dir, test string) (runs int, err error) {
	began := time.Now()
	for count := 1; count == 1 || time.Since(began) < *budget/2; count *= 2 {
		cmd := exec.Command(binary, "-test.run=^"+test+"$", fmt.Sprint("-test.count=", count), "-test.failfast",
			"-test.timeout=30m")
		// test/check.sh says why a test has one CPU. By default, the detector sleeps for a second at each exit.
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOMAXPROCS=1", "GORACE=atexit_sleep_ms=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			log.Printf("%s", out)
			return runs, fmt.Errorf("%s in %s: %w, after at least %d good runs", test, dir, err, runs)
		}
		runs += count
	}
	return runs, nil
}

// findTests returns the tests in a directory that use package synctest, also through helpers. It goes by names alone,
// so it may find too many.
func findTests(dir string) (tests []string, err error) {
	users, err := usersByName(dir)
	reached := map[string]bool{}
	for queue := []string{"synctest"}; len(queue) > 0; queue = queue[1:] {
		for _, user := range users[queue[0]] {
			if !reached[user] {
				reached[user], queue = true, append(queue, user)
			}
		}
	}
	isHelper := func(name string) bool { return !strings.HasPrefix(name, "Test") || name == "TestMain" }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reached)), isHelper), err
}

// sourcesOf returns a directory's test files. It adds the others if one of them uses package synctest, as
// pkg/command/rehearsal does.
func sourcesOf(dir string) ([]string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	isProduct := func(path string) bool { return !strings.HasSuffix(path, "_test.go") }
	productUsesIt := slices.ContainsFunc(paths, func(path string) bool {
		text, _ := os.ReadFile(path) // the build reports a file that cannot be read
		return isProduct(path) && strings.Contains(string(text), "\t\"testing/synctest\"\n")
	})
	if productUsesIt {
		return paths, err
	}
	return slices.DeleteFunc(paths, isProduct), err
}

// usersByName returns for each identifier the functions of a directory that have it in their bodies.
func usersByName(dir string) (map[string][]string, error) {
	paths, err := sourcesOf(dir)
	if err != nil {
		return nil, err
	}
	users := map[string][]string{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			function, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction || function.Body == nil {
				continue
			}
			for node := range ast.Preorder(function.Body) {
				if name, isName := node.(*ast.Ident); isName {
					users[name.Name] = append(users[name.Name], function.Name.Name)
				}
			}
		}
	}
	return users, nil
}
