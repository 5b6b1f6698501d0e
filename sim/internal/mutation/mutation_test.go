package main

import (
	"slices"
	"testing"
)

func TestBlendNestsMutants(t *testing.T) {
	const file, src = "core/duty/x.go", "package duty\nfunc f() { x := 1; if x < 2 { w = core.If(v) } }"
	const want = "package duty; import mutated \"nova/core\"\nfunc f() { x := 1; if (mutated.MutantBound(1, x < 2, x<=2)) != mutated.Mutant(0) { " +
		"if !mutated.Mutant(2) { w = mutated.MutantWrite(3, core.If(v)) } } }"
	sites, err := sitesOf(file, src)
	if got := blend(file, src, sites); err != nil || got != want {
		t.Errorf("%v\n got %s\nwant %s", err, got, want)
	}
}

func TestEverySiteOfTheCoreBlends(t *testing.T) {
	sites, sources, err := readSites("../../..")
	if err != nil {
		t.Fatal(err)
	}
	for file, src := range sources {
		if _, err := sitesOf(file, blend(file, src, sites)); err != nil {
			t.Error(err)
		}
	}
	if a := sample(sites, 1, 150); len(a) != 150 || !slices.Equal(a, sample(sites, 1, 150)) || slices.Equal(a, sample(sites, 2, 150)) {
		t.Error("a sample is not a function of its seed")
	}
}

func TestFates(t *testing.T) {
	o := options{each: 2}
	before := o.reaching([]trial{{Reached: []int{0}}, {Seed: 1, Reached: []int{1}, Effects: 9}, {Seed: 2, Reached: []int{1}, Effects: 9}, {Seed: 3, Reached: []int{5}, Effects: 9}}, 0)
	if len(before) != 2 || before[0].Seed != 1 || before[1].Seed != 3 {
		t.Fatalf("trials %v, want seeds 1 and 3", before)
	}
	for want, after := range map[fate][]trial{unreached: nil, unchanged: before, survived: {{}, {Trace: 1}}, killed: {{Trace: 1}, {Violation: "x"}}} {
		if got, _ := judge(before, after); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
