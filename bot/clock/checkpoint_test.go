package clock

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// threadRecorder records the thread of each post. The timestamp of a post is its number.
type threadRecorder struct {
	chat.Messenger
	threads []string
}

func (tr *threadRecorder) PostMessage(
	_ context.Context, to chat.Destination, _ string, _ chat.Post,
) (chat.MessageLocation, error) {
	if to.Thread == "deleted" {
		return chat.MessageLocation{Timestamp: "9", HasLostThread: true}, nil
	}
	if to.Thread == "locked" {
		return chat.MessageLocation{}, chat.ErrDestinationGone
	}
	tr.threads = append(tr.threads, to.Thread)
	return chat.MessageLocation{Timestamp: strconv.Itoa(len(tr.threads))}, nil
}

// lastEntryStore has the audit entry of the last checkpoint.
type lastEntryStore struct {
	*fakeStateDB
	last []audit.Entry
}

func (l *lastEntryStore) ListAuditEntries(context.Context, audit.Filter) ([]audit.Entry, error) {
	return l.last, nil
}

func TestCheckpointContinuesTheThreadOfTheLastOne(t *testing.T) {
	newThread := []string{"", "1"}
	for name, tt := range map[string]struct {
		last []audit.Entry
		want []string
	}{
		"the first":                 {nil, newThread},
		"a later one":               {[]audit.Entry{{Channel: "C0", Message: "7"}}, []string{"7"}},
		"entry of an older version": {[]audit.Entry{{Detail: "of entry 3"}}, newThread},
		"another channel":           {[]audit.Entry{{Channel: "C1", Message: "7"}}, newThread},
		"a deleted thread":          {[]audit.Entry{{Channel: "C0", Message: "deleted"}}, newThread},
		"a locked thread":           {[]audit.Entry{{Channel: "C0", Message: "locked"}}, newThread},
	} {
		posts := &threadRecorder{}
		publisher := CheckpointPublisher{StateDB: &lastEntryStore{last: tt.last}, Messenger: posts, Channel: "C0"}

		thread, err := publisher.postInThread(t.Context(), answer.View{})
		if err != nil || !slices.Equal(posts.threads, tt.want) || thread != tt.want[len(tt.want)-1] {
			t.Errorf("%s: posts in %q, thread %q, %v, want %q", name, posts.threads, thread, err, tt.want)
		}
	}
}
