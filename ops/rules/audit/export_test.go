package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func exportText(t *testing.T, entries []Entry, from int64) string {
	t.Helper()
	var out bytes.Buffer
	if _, err := Export(&out, streamEntries(entries), from, testKey); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// verifyExport verifies an export like somebody who has only the file, with or without the key.
func verifyExport(text string, from int64, key Key) (Report, *ExportReader, error) {
	r := NewExportReader(strings.NewReader(text))
	report, err := Verify(r.Entries, from, key, nil)
	return report, r, err
}

func TestAuditExportVerifiesWithoutDatabase(t *testing.T) {
	entries := newChain(5, testKey)
	for _, from := range []int64{1, 3} {
		text := exportText(t, entries[from-1:], from)
		report, r, err := verifyExport(text, from, testKey)
		if err != nil || report.Fault != nil || report.UncertaintyReason != "" || report.EntryCount != 6-from || !r.IsIntact {
			t.Errorf("from %d: %+v, %v, %v; want %d intact entries", from, report, r.IsIntact, err, 6-from)
		}
		if r.Signature.FirstSeq != from || r.Signature.LastSeq != 5 || r.Signature.PublicKey != testKey.PublicKey() {
			t.Errorf("signature = %+v, want entries %d to 5 and our key", r.Signature, from)
		}
	}
	if lines := strings.Count(exportText(t, entries, 1), "\n"); lines != 6 {
		t.Errorf("%d lines for five entries, want 6", lines)
	}
}

// Entries are the same after reading them back, whatever they contain.
func TestAuditEntryRoundTripsAsJSON(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		e := Seal(drawEntry(rt, "entry"), nil, testKey)
		text, err := e.MarshalJSON()
		var back Entry
		if err == nil {
			err = back.UnmarshalJSON(text)
		}
		if err != nil || !reflect.DeepEqual(e, back) {
			rt.Fatalf("%s was read as\n%+v (%v)\nwant\n%+v", text, back, err, e)
		}
	})
}

// Changing any byte of an export is detected: with the key by the chain, without it by the signature.
func TestAnyChangedByteOfAuditExportIsDetected(t *testing.T) {
	text := exportText(t, newChain(2, testKey), 1)
	for at := range len(text) {
		for _, by := range []byte{text[at] ^ 1, text[at] ^ 0x20, '\n'} {
			if by == text[at] {
				continue
			}
			forged := text[:at] + string(by) + text[at+1:]
			if _, r, err := verifyExport(forged, 1, Key{}); err == nil && r.IsIntact {
				t.Fatalf("without the key: byte %d changed from %q to %q is undetected, want a fault", at, text[at], by)
			}
			report, r, err := verifyExport(forged, 1, testKey)
			if inEntries := at < strings.LastIndex(text, `{"closing"`); inEntries && err == nil && report.Fault == nil && r.IsIntact {
				t.Fatalf("with the key: byte %d changed from %q to %q is undetected, want a fault", at, text[at], by)
			}
		}
	}
}

// A line cannot contain data that the hash does not cover, or the same field twice.
func TestAuditExportReaderRejectsNonCanonicalLines(t *testing.T) {
	text := exportText(t, newChain(3, testKey), 1)
	for name, forged := range map[string]string{
		"an unknown field": strings.Replace(text, `"seq":2,`, `"seq":2,"note":"x",`, 1),
		"a field twice":    strings.Replace(text, `"seq":2,`, `"user":"U0EVE","seq":2,`, 1),
		"another case":     strings.Replace(text, `"seq":2,`, `"Seq":2,`, 1),
		"a blank":          strings.Replace(text, `"seq":2,`, `"seq": 2,`, 1),
		"an empty line":    strings.Replace(text, "\n", "\n\n", 1),
		"an entry after":   text + text[:strings.Index(text, "\n")+1],
		"closed twice":     text + text[strings.LastIndex(text, `{"closing"`):],
		"more in closing":  strings.Replace(text, `{"closing":{`, `{"closing":{"note":1,`, 1),
	} {
		var fault *ChainFault
		if _, _, err := verifyExport(forged, 1, testKey); !errors.As(err, &fault) || fault.Kind != EntryChanged {
			t.Errorf("%s: %v, want an EntryChanged fault", name, err)
		}
	}
	if _, r, err := verifyExport(text[:strings.LastIndex(text, `{"closing"`)], 1, testKey); err != nil ||
		r.Signature != nil || r.IsIntact {
		t.Errorf("unsigned export: signature = %+v, %v; want none, and not intact", r.Signature, err)
	}
	for _, other := range []string{"hello", "{}", "[1]", "\n"} {
		var fault *ChainFault
		if _, _, err := verifyExport(other, 1, testKey); err == nil || errors.As(err, &fault) {
			t.Errorf("%q: %v, want an error that is no ChainFault", other, err)
		}
	}
}

// A signature must fit the entries, whoever signed it.
func TestAuditExportSignatureMustMatchEntries(t *testing.T) {
	text := exportText(t, newChain(3, testKey), 1)
	begin := strings.LastIndex(text, `{"closing"`)
	for name, change := range map[string]func(*ExportSignature){
		"nothing": func(*ExportSignature) {}, "first": func(c *ExportSignature) { c.FirstSeq++ }, "last": func(c *ExportSignature) { c.LastSeq-- },
		"digest": func(c *ExportSignature) { c.Digest = strings.Repeat("0", 64) },
	} {
		closing, ok := parseSignatureLine([]byte(strings.TrimSpace(text[begin:])))
		if !ok {
			t.Fatalf("cannot parse the signature line %q", text[begin:])
		}
		change(&closing)
		closing.Signature = testKey.sign(closing.signedBytes())
		line, err := json.Marshal(signatureLine{&closing})
		if err != nil {
			t.Fatal(err)
		}
		if _, r, err := verifyExport(text[:begin]+string(line), 1, testKey); err != nil || r.IsIntact != (name == "nothing") {
			t.Errorf("%s: intact %v, %v; want intact only if nothing changed", name, r.IsIntact, err)
		}
	}
}

// A chain with a fault never gets a signature.
func TestAuditExportDoesNotSignFaultyChain(t *testing.T) {
	entries := cloneEntries(newChain(5, testKey))
	entries[2].Detail = "something else"
	var out bytes.Buffer
	var fault *ChainFault
	if _, err := Export(&out, streamEntries(entries), 1, testKey); !errors.As(err, &fault) || fault.Seq != 3 {
		t.Errorf("got %v, want a fault at entry 3", err)
	}
	if _, err := Export(&out, streamEntries(nil), 1, testKey); err == nil {
		t.Error("an empty chain was exported, want an error")
	}
	if _, err := Export(&out, streamEntries(newChain(2, must(NewKey("another key of 32 bytes or more!")))), 1, testKey); err == nil {
		t.Error("another key's chain was exported, want an error")
	}
	if strings.Contains(out.String(), "closing") {
		t.Errorf("output = %s, want no signature", out.String())
	}
	full := errors.New("disk full")
	if _, err := Export(failingWriter{full}, streamEntries(newChain(2, testKey)), 1, testKey); !errors.Is(err, full) {
		t.Errorf("got %v, want the write error", err)
	}
}

type failingWriter struct{ err error }

func (f failingWriter) Write([]byte) (int, error) { return 0, f.err }

func FuzzOnlyOriginalExportVerifies(f *testing.F) {
	var out bytes.Buffer
	if _, err := Export(&out, streamEntries(newChain(2, testKey)), 1, testKey); err != nil {
		f.Fatal(err)
	}
	f.Add(out.String())
	f.Add(`{"seq":1,"at":"2026-03-01T03:00:00Z","event":"start","prev":"","hash":""}`)
	f.Add(`{"closing":{"first":1}}`)
	f.Fuzz(func(t *testing.T, text string) {
		report, r, err := verifyExport(text, 1, testKey)
		if err == nil && report.Fault == nil && report.UncertaintyReason == "" &&
			!strings.HasPrefix(out.String(), strings.ReplaceAll(text, "\r", "")[:10]) {
			t.Fatalf("%q verifies, want only the original to verify", text)
		}
		if r.IsIntact && strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\r", "") != strings.TrimSuffix(out.String(), "\n") {
			t.Fatalf("%q is intact, want only the original to be intact", text)
		}
	})
}
