package audit

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"

	"pgregory.net/rapid"
)

var testKey = must(NewKey("0123456789abcdef0123456789abcdef"))

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// drawEntry generates an entry with arbitrary fields, including those that dbbot never writes.
func drawEntry(rt *rapid.T, name string) Entry {
	var e Entry
	v := reflect.ValueOf(&e).Elem()
	for i := range v.NumField() {
		switch field := v.Field(i); field.Interface().(type) {
		case int64:
			field.SetInt(rapid.Int64().Draw(rt, name))
		case string:
			field.SetString(rapid.StringN(0, 4, -1).Draw(rt, name))
		case time.Time:
			field.Set(reflect.ValueOf(time.UnixMicro(rapid.Int64Range(-1e15, 4e15).Draw(rt, name)).UTC()))
		case []byte:
			field.SetBytes(rapid.SliceOfN(rapid.Byte(), 0, 4).Draw(rt, name))
		default:
			rt.Fatalf("field %s has a type that canonicalBytes does not know", v.Type().Field(i).Name)
		}
	}
	return e
}

// Two entries with different fields never have the same canonical bytes.
func TestDifferentAuditEntriesHaveDifferentCanonicalBytes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		one, other := drawEntry(rt, "one"), drawEntry(rt, "other")
		other.Hash = one.Hash
		if same := reflect.DeepEqual(one, other); same != bytes.Equal(one.canonicalBytes(), other.canonicalBytes()) {
			rt.Fatalf("entries equal = %v, want the same for their bytes: %+v\n%+v", same, one, other)
		}
	})
}

// Moving a character from one text field to the next changes the canonical bytes.
func TestCanonicalBytesOfAuditEntrySeparateTextFields(t *testing.T) {
	var e Entry
	for i, field := range e.textFields() {
		*field = "ab"
		before := e.canonicalBytes()
		for j, next := range e.textFields() {
			if i == j {
				continue
			}
			*field, *next = "a", "b"
			if bytes.Equal(before, e.canonicalBytes()) {
				t.Errorf("moving text from field %d to %d keeps the bytes, want them to differ", i, j)
			}
			*next = ""
		}
		*field = ""
	}
}

// Every field of an entry is hashed. This test fails if somebody adds a field and forgets that.
func TestChangingAnyAuditEntryFieldBreaksSeal(t *testing.T) {
	original := Seal(Entry{Seq: 7, At: time.Now(), Event: ProcessStarted}, nil, testKey)
	for i := range reflect.TypeFor[Entry]().NumField() {
		e := original
		field := reflect.ValueOf(&e).Elem().Field(i)
		switch field.Interface().(type) {
		case int64:
			field.SetInt(field.Int() + 1)
		case string:
			field.SetString(field.String() + "x")
		case time.Time:
			e.At = e.At.Add(time.Microsecond)
		case []byte:
			field.SetBytes(append(bytes.Clone(field.Bytes()), 0))
		}
		if testKey.HasSealed(e) {
			t.Errorf("the seal holds after a change of %s, want it broken", reflect.TypeFor[Entry]().Field(i).Name)
		}
	}
	if !testKey.HasSealed(original) {
		t.Error("the seal of the unchanged entry is broken, want it valid")
	}
}

// PostgreSQL and JSON return exactly what Seal returned: there are no zero bytes, no incomplete characters, no nanoseconds and no overlong
// texts.
func TestSealingAuditEntryNormalizesTextsAndTimeForStorage(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		raw := drawEntry(rt, "entry")
		raw.Detail = rapid.String().Draw(rt, "detail") + "\x00\xff" + strings.Repeat("long ", 300)
		raw.At = raw.At.Add(time.Duration(rapid.IntRange(0, 999).Draw(rt, "ns")))
		e := Seal(raw, nil, testKey)
		for _, s := range e.textFields() {
			if !utf8.ValidString(*s) || strings.ContainsAny(*s, "\x00\n\r") || utf8.RuneCountInString(*s) > 10*maxSentenceLength+1 {
				rt.Fatalf("sealed text = %q, want one short line of valid UTF-8", *s)
			}
		}
		if e.At.Nanosecond()%1000 != 0 || e.At.Location() != time.UTC || !testKey.HasSealed(e) {
			rt.Fatalf("sealed time = %v, want microseconds in UTC and a valid seal", e.At)
		}
	})
}

func TestSealingAuditEntryRedactsSecrets(t *testing.T) {
	e := Seal(Entry{Name: "password=hunter2", Outcome: "dial postgres://app:hunter2@db/shop", Detail: "Key (email)=(hunter2)"}, nil, testKey)
	if got := e.Name + e.Outcome + e.Detail; strings.Contains(got, "hunter2") {
		t.Errorf("sealed texts = %s, want no secret", got)
	}
}

func TestAuditEntrySealDependsOnPreviousHashAndKey(t *testing.T) {
	first := Seal(Entry{Seq: 1}, nil, testKey)
	if !bytes.Equal(first.PrevHash, make([]byte, 32)) || len(first.Hash) != 32 {
		t.Errorf("first entry: previous hash %x, hash %x; want 32 zeros and 32 bytes", first.PrevHash, first.Hash)
	}
	second := Seal(Entry{Seq: 2}, first.Hash, testKey)
	if !bytes.Equal(second.PrevHash, first.Hash) || bytes.Equal(second.Hash, first.Hash) {
		t.Errorf("second entry: previous hash %x, hash %x; want %x and a new hash",
			second.PrevHash, second.Hash, first.Hash)
	}
	other := must(NewKey(ops.Secret("another key of 32 bytes or more!")))
	if bytes.Equal(Seal(Entry{Seq: 1}, nil, other).Hash, first.Hash) || other.HasSealed(first) {
		t.Error("another key gives the same seal, want a different one")
	}
	defer func() {
		if recover() == nil {
			t.Error("Seal without a key returned, want a panic")
		}
	}()
	Seal(Entry{Seq: 1}, nil, Key{})
}
