package bot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"

	"golang.org/x/sync/singleflight"
)

// peopleLookup finds out who somebody is and what the policy allows them.
type peopleLookup struct {
	policy      policy.Policy
	team        func() string
	personCache *lookupCache[ops.PersonID, ops.Person]
	rosterCache *lookupCache[string, []string]
}

func newPeopleLookup(o Options) *peopleLookup {
	fetchPerson := func(ctx context.Context, id ops.PersonID) (ops.Person, error) {
		return o.Directory.FetchPerson(ctx, id)
	}
	fetchRoster := func(ctx context.Context, id string) ([]string, error) { return o.Directory.FetchRoster(ctx, id) }
	return &peopleLookup{
		policy: o.Policy, team: o.Team,
		personCache: newLookupCache(o.Log, fetchPerson), rosterCache: newLookupCache(o.Log, fetchRoster),
	}
}

// identifyAsker looks up a person for a question. If Slack does not answer in time and the cache has no recent data, it treats the person
// as unknown, which the policy refuses. An older lookup may still give a better reason to refuse, for example that the person is a guest.
func (p *peopleLookup) identifyAsker(ctx context.Context, id ops.PersonID) (_ command.Asker, admission policy.Decision) {
	lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var rosters policy.Rosters
	wg.Go(func() { rosters = p.readRosters(lookupCtx) })
	person, fresh := p.personCache.getOrFetch(lookupCtx, id)
	wg.Wait()
	isOutdatedMember := !fresh && person.AccountKind == ops.FullMember
	if person.ID != id || isOutdatedMember {
		person = ops.Person{ID: id, AccountKind: ops.UnknownAccount}
	}
	team := p.team()
	checkPermission := func(risk ops.Risk, target ops.Target) (bool, string) {
		return p.explainDecision(ctx, p.policy.Decide(person, team, rosters, risk, target), id.User)
	}
	asker := command.Asker{Person: person, Groups: p.groupsOf(id.User, rosters), CheckPermission: checkPermission}
	asker.IsDeactivated = func(user string) bool {
		other, isRecent := p.personCache.getOrFetch(ctx, ops.PersonID{Team: team, User: user})
		return isRecent && other.AccountKind == ops.DeactivatedAccount
	}
	asker.ListMembers = func(groups []string) []string { return p.listAdmittedMembers(ctx, groups) }
	return asker, policy.AdmitPerson(person, team)
}

// identifyExporter is identifyAsker without the caches, because Slack keeps a file. If Slack does not answer, the
// policy refuses. CheckPermission reads the user groups that it needs, and is not safe for concurrent use.
func (p *peopleLookup) identifyExporter(ctx context.Context, id ops.PersonID) (command.Asker, policy.Decision) {
	people := p.fetchPeople(ctx, id)
	checkPermission := func(risk ops.Risk, target ops.Target) (bool, string) {
		decision := people.checkPermission(id, risk, target)
		if people.checkRostersFetched() != nil {
			people.fetchNeededRosters(ctx)
			clear(people.neededRosters)
			decision = people.checkPermission(id, risk, target)
		}
		return p.explainDecision(ctx, decision, id.User)
	}

	person := people.persons[id]
	return command.Asker{Person: person, CheckPermission: checkPermission}, policy.AdmitPerson(person, p.team())
}

// explainDecision returns the results of command.Asker.CheckPermission.
func (p *peopleLookup) explainDecision(ctx context.Context, decision policy.Decision, user string) (bool, string) {
	if !decision.Allowed {
		return false, answer.JoinNonEmpty(" ", decision.Why, p.nameHelpers(ctx, decision.AllowedGroups, user))
	}
	return true, p.describeRequiredApprovals(ctx, decision.RequiredApprovals, user)
}

// describeRequiredApprovals says who must approve; "" if nobody else must.
func (p *peopleLookup) describeRequiredApprovals(ctx context.Context, required *policy.RequiredApprovals, requester string) string {
	if required == nil || required.Alone {
		return ""
	}
	approvers, areNames := p.nameMembersOrGroups(ctx, required.By, requester)
	text := "if " + approvers + " approves"
	switch {
	case required.Count > 1:
		text = fmt.Sprintf("if %d of %s approve", required.Count, approvers)
	case !areNames:
		text = "if one of " + approvers + " approves"
	}
	if required.BreakGlass {
		text += ", or one of them alone with break glass"
	}
	return text
}

// maxNamedApprovers limits how many approvers dbbot names before a click. If there are more, it names their groups.
const maxNamedApprovers = 3

// nameMembersOrGroups returns the names of the members of some groups, without one excluded person. If there are too many members, or if a
// name is unknown, it returns the names of the groups, and areNames is false.
func (p *peopleLookup) nameMembersOrGroups(ctx context.Context, groups []string, excluded string) (text string, areNames bool) {
	var names []string
	ids := p.listMembers(ctx, groups, excluded)
	for _, id := range ids[:min(len(ids), maxNamedApprovers+1)] {
		person, _ := p.personCache.getOrFetch(ctx, ops.PersonID{Team: p.team(), User: id})
		if person.Name != "" {
			names = append(names, ops.PrintableName(person.Name))
		}
	}
	if len(names) == 0 || len(names) < len(ids) {
		return strings.Join(groups, " or "), false
	}
	return strings.Join(names, " or "), true
}

// readRosters reads the members of all Slack user groups in the policy, at the same time. It marks those that Slack did not return as
// stale.
func (p *peopleLookup) readRosters(ctx context.Context) policy.Rosters {
	return lookUpConcurrently(p.policy.UsergroupIDs(), func(id string) policy.Roster {
		users, fresh := p.rosterCache.getOrFetch(ctx, id)
		return policy.Roster{Users: users, Stale: !fresh}
	})
}

// groupsOf returns the names of the policy's groups of a user. It ignores stale rosters.
func (p *peopleLookup) groupsOf(user string, rosters policy.Rosters) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(p.policy.Groups)) {
		group := p.policy.Groups[name]
		inRoster := func(id string) bool { return !rosters[id].Stale && slices.Contains(rosters[id].Users, user) }
		if slices.Contains(group.Users, user) || slices.ContainsFunc(group.Usergroups, inRoster) {
			names = append(names, name)
		}
	}
	return names
}

// peopleSnapshot is what Slack has just said about some people. All decisions about a Change use it. It contains older data only if that
// data is a reason to refuse somebody.
type peopleSnapshot struct {
	*peopleLookup
	persons       map[ops.PersonID]ops.Person
	rosters       policy.Rosters
	neededRosters map[string]bool // ids of user groups that were not fetched, although a membership could change the decision
}

// errRostersNeeded means that decide needs rosters that were not fetched yet, and has decided nothing.
var errRostersNeeded = errors.New("the members of user groups must be read first")

// fetchPeople reads people from Slack, past the caches. decideWithRosters fetches the rosters when a decision needs them.
func (p *peopleLookup) fetchPeople(ctx context.Context, ids ...ops.PersonID) peopleSnapshot {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return peopleSnapshot{
		peopleLookup: p, rosters: policy.Rosters{}, neededRosters: map[string]bool{},
		persons: lookUpConcurrently(ids, func(id ops.PersonID) ops.Person { return p.fetchPerson(ctx, id) }),
	}
}

// decideWithRosters runs decide with the members that the configuration names. If decide returns errRostersNeeded, decideWithRosters
// fetches the missing Slack user groups and runs decide again. Slack limits how often groups can be read, so dbbot fetches only those that
// a decision needs.
func (p peopleSnapshot) decideWithRosters(ctx context.Context, decide func() error) error {
	for {
		clear(p.neededRosters)
		if err := decide(); !errors.Is(err, errRostersNeeded) {
			return err
		}
		p.fetchNeededRosters(ctx)
	}
}

// fetchNeededRosters fetches the missing rosters at the same time, past the cache.
func (p peopleSnapshot) fetchNeededRosters(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	missing := slices.Collect(maps.Keys(p.neededRosters))
	maps.Copy(p.rosters, lookUpConcurrently(missing, func(id string) policy.Roster {
		users, err := p.peopleLookup.rosterCache.fetchShared(ctx, id)
		return policy.Roster{Users: users, Stale: err != nil}
	}))
}

// addNeededRosters marks the rosters that could show that a person is in one of the groups, unless the person is known to be in one.
func (p peopleSnapshot) addNeededRosters(id ops.PersonID, groups []string) {
	for _, usergroup := range p.policy.MissingRosters(p.persons[id], p.team(), p.rosters, groups) {
		p.neededRosters[usergroup] = true
	}
}

// checkRostersFetched returns errRostersNeeded if a roster that was not fetched could change the decision.
func (p peopleSnapshot) checkRostersFetched() error {
	if len(p.neededRosters) > 0 {
		return errRostersNeeded
	}
	return nil
}

// fetchPerson reads a person from Slack. If Slack does not answer, an older answer may still be a reason to refuse the person.
func (p *peopleLookup) fetchPerson(ctx context.Context, id ops.PersonID) ops.Person {
	person, err := p.personCache.fetchShared(ctx, id)
	if err == nil && person.ID == id {
		return person
	}
	if old := p.personCache.lastEntry(id).value; old.ID == id && old.AccountKind != ops.FullMember {
		return old
	}
	return ops.Person{ID: id, AccountKind: ops.UnknownAccount}
}

// isIncomplete reports whether Slack did not return a person or a roster.
func (p peopleSnapshot) isIncomplete() bool {
	for _, person := range p.persons {
		if person.AccountKind == ops.UnknownAccount {
			return true
		}
	}
	for _, roster := range p.rosters {
		if roster.Stale {
			return true
		}
	}
	return len(p.neededRosters) > 0
}

func (p peopleSnapshot) describeVoterForGroups(id ops.PersonID, approverGroups []string) approval.Voter {
	person := p.persons[id]
	p.addNeededRosters(id, approverGroups)
	isEntitled, reason, isUnidentified := p.policy.MayApprove(person, p.team(), p.rosters, approverGroups)
	return approval.Voter{ID: id, Name: person.Name, IsEntitled: isEntitled, NotEntitledReason: reason, IsUnidentified: isUnidentified}
}

// describeVoterOnRequest describes a person who wants to decide about a request. A request of dbbot itself has no approvers, so everybody who may
// make the same request may stop it.
func (p peopleSnapshot) describeVoterOnRequest(id ops.PersonID, q approval.Request) approval.Voter {
	v := p.describeVoterForGroups(id, q.RequiredApprovals.Groups)
	if q.Requester.IsDbbot() {
		decision := p.checkPermission(id, q.Risk, q.Target)
		v.IsEntitled, v.NotEntitledReason = decision.Allowed, decision.Why
		v.IsUnidentified = !decision.Allowed && p.isIncomplete()
	}
	return v
}

// checkPermission returns whether a person may make a request, and who must approve it.
func (p peopleSnapshot) checkPermission(id ops.PersonID, risk ops.Risk, target ops.Target) policy.Decision {
	rule := p.policy.Rule(risk, target)
	p.addNeededRosters(id, rule.Allow)
	if rule.Approve != nil && rule.Approve.Alone {
		p.addNeededRosters(id, rule.Approve.By)
	}
	return p.policy.Decide(p.persons[id], p.team(), p.rosters, risk, target)
}

const (
	// lookupTTL is how long people and rosters come from the cache.
	lookupTTL = time.Minute
	// staleLookupTTL applies to questions while Slack is slow or does not answer. Decisions never use the cache.
	staleLookupTTL = 10 * time.Minute
	// lookupTimeout is short, because a decision must be ready for the ack, and a question can use the cache.
	lookupTimeout = 2 * time.Second
	// maxCachedLookups is per cache. A full cache is emptied, which costs one lookup per entry.
	maxCachedLookups = 5000
)

// lookupCache caches lookups in Slack's directory. If several callers need the same key, they share one lookup.
type lookupCache[K comparable, V any] struct {
	fetch   func(context.Context, K) (V, error)
	log     *slog.Logger
	running singleflight.Group
	mu      sync.Mutex
	entries map[K]cachedLookup[V]
}

func newLookupCache[K comparable, V any](log *slog.Logger, fetch func(context.Context, K) (V, error)) *lookupCache[K, V] {
	return &lookupCache[K, V]{fetch: fetch, log: log, entries: map[K]cachedLookup[V]{}}
}

type cachedLookup[V any] struct {
	value     V
	startedAt time.Time // when the lookup began: the value is at least as new
}

func (c cachedLookup[V]) isRecent() bool {
	return !c.startedAt.IsZero() && time.Since(c.startedAt) < staleLookupTTL
}

// getOrFetch returns the cached value, or fetches it if the cached one is too old. isRecent is false if Slack did not answer and the value is too old
// to use.
func (l *lookupCache[K, V]) getOrFetch(ctx context.Context, key K) (value V, isRecent bool) {
	last := l.lastEntry(key)
	if !last.startedAt.IsZero() && time.Since(last.startedAt) < lookupTTL {
		return last.value, true
	}
	_, err := l.fetchShared(ctx, key)
	last = l.lastEntry(key)
	return last.value, err == nil || last.isRecent()
}

// fetchShared reads from Slack, past the cache. If another caller is reading the same key, both get the same result.
func (l *lookupCache[K, V]) fetchShared(ctx context.Context, key K) (value V, err error) {
	lookup := l.running.DoChan(fmt.Sprint(key), func() (any, error) { return l.fetchAndStore(context.WithoutCancel(ctx), key) })
	select {
	case result := <-lookup:
		value, _ = result.Val.(V)
		return value, result.Err
	case <-ctx.Done():
		return value, context.Cause(ctx)
	}
}

// fetchAndStore has its own timeout, because other callers with more time may have joined the lookup.
func (l *lookupCache[K, V]) fetchAndStore(ctx context.Context, key K) (value V, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	startedAt := time.Now()
	value, err = catchPanicWithResult(l.log, func() (V, error) { return l.fetch(ctx, key) }) // singleflight would end the process
	if err != nil {
		l.log.Warn("Slack's directory did not answer", "key", key, "error", ops.Redact(err.Error()))
		return value, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.entries) >= maxCachedLookups {
		clear(l.entries)
	}
	l.entries[key] = cachedLookup[V]{value, startedAt}
	return value, nil
}

func lookUpConcurrently[K comparable, V any](keys []K, lookUp func(K) V) map[K]V {
	values := make(map[K]V, len(keys))
	for i, value := range ops.MapParallel(keys, lookUp) {
		values[keys[i]] = value
	}
	return values
}

func (l *lookupCache[K, V]) lastEntry(key K) cachedLookup[V] {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[key]
}
