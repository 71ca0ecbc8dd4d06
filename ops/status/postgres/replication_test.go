package postgres

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

func TestWALReceiverStringDescribesLag(t *testing.T) {
	const minutes, hours = ops.Duration(time.Minute), ops.Duration(time.Hour)
	for _, test := range []struct {
		receiver WALReceiver
		want     string
	}{
		{WALReceiver{Streaming: true, SinceLastReplay: 9 * hours}, "up to date with its primary"}, // the primary has written nothing since
		{WALReceiver{Streaming: true, UnreplayedBytes: 1 << 20, SinceLastReplay: 2 * minutes}, "2 min behind its primary"},
		{WALReceiver{Streaming: true, UnreplayedBytes: 1 << 20}, "1 MB behind its primary"},
		{WALReceiver{SinceLastReplay: 2 * hours}, "2 h behind its primary"},
		{WALReceiver{}, "an unknown time behind its primary"},
	} {
		if got := test.receiver.String(); got != test.want {
			t.Errorf("%+v: got %q, want %q", test.receiver, got, test.want)
		}
	}
}
