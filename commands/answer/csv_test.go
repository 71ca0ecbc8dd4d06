package answer

import (
	"bytes"
	"encoding/csv"
	"slices"
	"strings"
	"testing"
)

func TestCSVCellIsNoFormulaAndOtherwiseUnchanged(t *testing.T) {
	for cell, want := range map[string]string{
		"=1+1": "'=1+1", "+4917612345": "'+4917612345", "@SUM(A1)": "'@SUM(A1)", "-2+3": "'-2+3", " =1": "' =1",
		"＝1": "'＝1", "-Infinity": "'-Infinity", "-1 days": "'-1 days", "\tx": "\"'\tx\"", "-5\n=1": "\"'-5\n'=1\"",
		"-5": "-5", "-0.25": "-0.25", "-1.5e-07": "-1.5e-07", "-$1,200.00": `"-$1,200.00"`,
		"a=b": "a=b", "Müller": "Müller", `say "hi", ok`: `"say ""hi"", ok"`, "a\r\nb": "\"a\r\nb\"",
		"buy\n- milk\n@ana": "\"buy\n- milk\n@ana\"", "a\n- cmd|x": "\"a\n'- cmd|x\"", `a;"=1`: `"a;'""=1"`,
	} {
		if got := string(new(CSVEncoder).AppendRow(nil, [][]byte{[]byte(cell)})); got != want+"\n" {
			t.Errorf("%q: got %q, want %q", cell, got, want)
		}
	}
}

func TestCSVTellsNullFromEmptyTextAndHasNoEmptyLine(t *testing.T) {
	file := new(CSVEncoder).AppendRow(nil, [][]byte{nil, {}, nil})
	file = new(CSVEncoder).AppendRow(file, [][]byte{nil})
	if want := ",\"\",\n\"\"\n"; string(file) != want {
		t.Errorf("got %q, want %q", file, want)
	}
}

func TestCSVCountsEachChangedCellOnce(t *testing.T) {
	const reason = " got an apostrophe ('), so that a spreadsheet runs no formula."
	for _, tt := range []struct {
		name   string
		values []string
		want   string
	}{
		{"a", []string{"-5", "'=1", "it's", "", "a\n- milk"}, ""},
		{"a", []string{"=1;=2\n=3"}, "1 value" + reason},
		{"a", []string{"+4915112345678", "-Xk3_a9", "note\n- call Bob (today)"}, "3 values" + reason},
		{"@a", nil, "1 column name" + reason},
		{"=a", slices.Repeat([]string{"+1"}, 1200), "1,200 values and 1 column name" + reason},
	} {
		var encoder CSVEncoder
		encoder.AppendHeader(nil, []string{tt.name})
		for _, value := range tt.values {
			encoder.AppendRow(nil, [][]byte{[]byte(value)})
		}

		if got := encoder.Apostrophes.Describe(); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestExactCSVChangesNoCell(t *testing.T) {
	encoder := CSVEncoder{IsExact: true}
	file := encoder.AppendHeader(nil, []string{"=a"})
	for _, value := range [][]byte{[]byte("+49151"), []byte("a\n- b (c)"), nil, {}, []byte(`\.`)} {
		file = encoder.AppendRow(file, [][]byte{value})
	}

	const want = "=a\n+49151\n\"a\n- b (c)\"\n\n\"\"\n\"\\.\"\n"
	if string(file) != want || encoder.Apostrophes != (ApostropheCount{}) {
		t.Errorf("got %q and %+v, want %q and no apostrophes", file, encoder.Apostrophes, want)
	}
}

func FuzzCSVLineKeepsEveryCell(f *testing.F) {
	f.Add("=1;\"-2\n@x(", "a,b")
	f.Fuzz(func(t *testing.T, first, second string) {
		line := new(CSVEncoder).AppendRow(nil, [][]byte{[]byte(first), []byte(second)})
		cells, err := csv.NewReader(bytes.NewReader(line)).Read()
		if err != nil || len(cells) != 2 {
			t.Fatalf("%q has the cells %q: %v", line, cells, err)
		}

		normalize := strings.NewReplacer("'", "", "\r", "").Replace // the reader drops \r before \n
		for i, want := range []string{first, second} {
			if normalize(cells[i]) != normalize(want) || strings.HasPrefix(cells[i], "=") {
				t.Errorf("cell = %q, want %q without a formula", cells[i], want)
			}
		}
	})
}
