package answer

import (
	"bytes"
	"encoding/csv"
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
		if got := string(AppendCSVLine(nil, [][]byte{[]byte(cell)})); got != want+"\n" {
			t.Errorf("%q: got %q, want %q", cell, got, want)
		}
	}
}

func TestCSVTellsNullFromEmptyTextAndHasNoEmptyLine(t *testing.T) {
	file := AppendCSVLine(nil, [][]byte{nil, {}, nil})
	file = AppendCSVLine(file, [][]byte{nil})
	if want := ",\"\",\n\"\"\n"; string(file) != want {
		t.Errorf("got %q, want %q", file, want)
	}
}

func FuzzCSVLineKeepsEveryCell(f *testing.F) {
	f.Add("=1;\"-2\n@x(", "a,b")
	f.Fuzz(func(t *testing.T, first, second string) {
		line := AppendCSVLine(nil, [][]byte{[]byte(first), []byte(second)})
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
