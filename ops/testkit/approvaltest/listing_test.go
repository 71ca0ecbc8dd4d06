package approvaltest

import (
	"slices"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

var listingChecks = []contractCheck{
	{"a list is filtered, with the newest first", func(b *storeTest) {
		pending := b.createRequest()
		rejected := b.updateRequest(b.createRequest(withRequester(mia)).ID, rejectBy(lee, "no"))
		running := b.createRunning(onDatabase("billing"), withDatabaseName("billing"))
		approved := b.createRequest(withoutApproval, withDatabaseName("reporting"), withRequester(mia))
		for _, tt := range []struct {
			name string
			want []approval.Request
			f    approval.Filter
		}{
			{"all", []approval.Request{approved, running, rejected, pending}, approval.Filter{}},
			{"one state", []approval.Request{running}, approval.Filter{States: []approval.State{approval.Running}}},
			{"two states", []approval.Request{rejected, pending}, approval.Filter{States: []approval.State{approval.Rejected, approval.Pending}}},
			{"somebody's", []approval.Request{approved, rejected}, approval.Filter{Requester: mia.ID}},
			{"nobody's", nil, approval.Filter{Requester: lee.ID}},
			{"some databases", []approval.Request{approved, running}, approval.Filter{Databases: []string{"billing", "reporting", "unknown"}}},
			{"no database", nil, approval.Filter{Databases: []string{}}},
			{"the two newest", []approval.Request{approved, running}, approval.Filter{Limit: 2}},
			{"the next page", []approval.Request{rejected, pending}, approval.Filter{Before: running.ID}},
			{"asked or ended since", []approval.Request{approved, running, rejected}, approval.Filter{Since: pending.RequestedAt}},
			{"ended since", []approval.Request{rejected}, approval.Filter{Since: rejected.RequestedAt, States: []approval.State{approval.Rejected}}},
			{"all of these", []approval.Request{rejected}, approval.Filter{
				States: []approval.State{approval.Rejected}, Requester: mia.ID, Databases: []string{"orders"}, Since: pending.RequestedAt, Limit: 200,
			}},
		} {
			b.checkList(tt.name, tt.f, tt.want)
		}
		b.updateRequest(pending.ID, rejectBy(lee, "no"))
		b.checkList("ended since, though asked before", approval.Filter{Since: approved.RequestedAt},
			[]approval.Request{b.findRequest(pending.ID)})
	}},
	{"a list is bounded", func(b *storeTest) {
		const requestCount = 201
		for range requestCount {
			b.createRequest(withoutApproval)
		}
		for limit, want := range map[int]int{0: 50, 1: 1, 200: 200, 100000: 200, -1: 50} {
			if all, err := b.Store.ListRequests(b.Context(), approval.Filter{Limit: limit}); err != nil || len(all) != want {
				b.Errorf("limit %d: %d requests, %v; want %d", limit, len(all), err, want)
			}
		}
	}},
}

func (s *storeTest) checkList(name string, f approval.Filter, want []approval.Request) {
	s.Helper()
	got, err := s.Peer.ListRequests(s.Context(), f)
	if err != nil {
		s.Errorf("%s: %v", name, err)
	}
	if !slices.Equal(requestIDs(got), requestIDs(want)) {
		s.Errorf("%s: %v, want %v", name, requestIDs(got), requestIDs(want))
		return
	}
	for i := range got {
		s.checkEqual(name, got[i], want[i])
	}
}

func requestIDs(requests []approval.Request) (ids []approval.RequestID) {
	for _, r := range requests {
		ids = append(ids, r.ID)
	}
	return ids
}
