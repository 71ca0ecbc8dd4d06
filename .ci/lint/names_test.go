package main

import (
	"slices"
	"strings"
	"testing"
)

func TestBadNamesAreReportedWithTheirLines(t *testing.T) {
	file := parseSources(t, map[string]string{"a_test.go": `package a
type kept int
func TestLocks() {}
func (x *queue[T]) addItem() {}
func (q *queue[T]) takeItem() {}
func (queue[T]) countItems() {}`})[0]

	got := slices.Concat(findVagueNames(file), findVagueTestNames(file), findMisnamedReceivers(file))

	want := []string{"a_test.go:2 kept ", "a_test.go:3 TestLocks ", "a_test.go:4 x must be named after its type queue"}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q, want problems that begin with %q", got, want)
	}
}

func TestNamesWithoutVerbOrNounAreVague(t *testing.T) {
	for name, want := range map[string]bool{
		"within": true, "beside": true, "kept": true, "notYet": true, "Whole": true, "seenBefore": true, "andAgain": false,
		"renewLease": false, "Size": false, "Now": false, "all": false, "lockWait": false, "readURLOnce": false, "keptRows": false, "URL": false,
	} {
		if got := isVague(name); got != want {
			t.Errorf("isVague(%q) = %v, want %v", name, got, want)
		}
	}
}

func TestTopicsAndPronounsAreVagueTestNames(t *testing.T) {
	for name, want := range map[string]bool{
		"TestLocks": true, "TestWholeStatus": true, "TestItCannotBeAsked": true, "TestAStateThatKeepsNothingIsHeard": true,
		"TestReadOnlyStateDatabaseRaisesAlarm": false, "TestAPIErrorsAreRetried": false, "TestMain": false, "newFleet": false,
	} {
		if got := isVagueTestName(name); got != want {
			t.Errorf("isVagueTestName(%q) = %v, want %v", name, got, want)
		}
	}
}

func TestReceiverMustAbbreviateItsType(t *testing.T) {
	for receiver, want := range map[string]bool{"r": true, "rr": true, "run": true, "restore": true, "m": false, "n": false} {
		if got := isNamedAfterType(receiver, "restoreRun"); got != want {
			t.Errorf("isNamedAfterType(%q, restoreRun) = %v, want %v", receiver, got, want)
		}
	}
}
