package bot

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// maxCheckedMembers limits the lookups in Slack for one list of members.
const maxCheckedMembers = 10

// listMembers returns the ids of the members of some groups, without excluded and deactivated people. The data may be
// outdated: use it to name or mention people, never to decide.
func (p *peopleLookup) listMembers(ctx context.Context, groups []string, excluded ...string) []string {
	active, _ := p.splitMembers(ctx, groups, excluded...)
	return active
}

// listAdmittedMembers is listMembers without those whom Slack has recently called guests, bots or external people.
func (p *peopleLookup) listAdmittedMembers(ctx context.Context, groups []string) []string {
	return ops.Filter(p.listMembers(ctx, groups), func(user string) bool {
		last := p.personCache.lastEntry(ops.PersonID{Team: p.team(), User: user})
		return !last.isRecent() || last.value.AccountKind == ops.FullMember
	})
}

// splitMembers counts people as active unless Slack has recently said that they are deactivated.
func (p *peopleLookup) splitMembers(
	ctx context.Context, groups []string, excluded ...string,
) (active []string, deactivated []ops.Person) {
	members := p.listConfiguredMembers(ctx, groups, excluded)
	lookUpConcurrently(members[:min(len(members), maxCheckedMembers)], func(id ops.PersonID) ops.Person {
		person, _ := p.personCache.getOrFetch(ctx, id)
		return person
	})

	for _, id := range members {
		if last := p.personCache.lastEntry(id); last.isRecent() && last.value.AccountKind == ops.DeactivatedAccount {
			deactivated = append(deactivated, last.value)
		} else {
			active = append(active, id.User)
		}
	}
	slices.Sort(active)
	return active, deactivated
}

// refreshMembers reads members past the cache, so that a new request does not ask somebody who has just left. Its card
// and its messages then use the cache.
func (p *peopleLookup) refreshMembers(ctx context.Context, groups []string, excluded ...string) {
	members := p.listConfiguredMembers(ctx, groups, excluded)
	p.fetchPeople(ctx, members[:min(len(members), maxCheckedMembers)]...)
}

// listConfiguredMembers begins with the people whom the policy itself names, because Slack does not update that list.
func (p *peopleLookup) listConfiguredMembers(ctx context.Context, groups, excluded []string) (members []ops.PersonID) {
	var users, usergroups []string
	for _, name := range groups {
		users = append(users, p.policy.Groups[name].Users...)
		usergroups = append(usergroups, p.policy.Groups[name].Usergroups...)
	}
	rosters := ops.MapParallel(usergroups, func(id string) []string {
		roster, _ := p.rosterCache.getOrFetch(ctx, id)
		return roster
	})

	isListed := map[string]bool{}
	for _, user := range append(users, slices.Concat(rosters...)...) {
		if !isListed[user] && !slices.Contains(excluded, user) {
			members = append(members, ops.PersonID{Team: p.team(), User: user})
		}
		isListed[user] = true
	}
	return members
}
