package answer

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestAnswerJSONKeysMatchGoldenList(t *testing.T) {
	expectGoldenLines(t, "testdata/json_keys.golden", listJSONKeys("", reflect.TypeFor[Document]()))
}

// listJSONKeys returns the path and the type of each value below a type.
func listJSONKeys(path string, typ reflect.Type) (keys []string) {
	switch {
	case typ.Kind() == reflect.Slice:
		return listJSONKeys(path+"[]", typ.Elem())
	case !strings.HasPrefix(typ.Name(), "Document") && typ != reflect.TypeFor[MissingEvidence]():
		return []string{path + " " + typ.String()}
	}

	for i := range typ.NumField() {
		key, _, _ := strings.Cut(typ.Field(i).Tag.Get("json"), ",")
		keys = append(keys, listJSONKeys(path+"."+key, typ.Field(i).Type)...)
	}
	return keys
}

func exportView(t *testing.T, view View) (document Document) {
	t.Helper()
	encoded, err := MarshalDocument(view)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(encoded, &document); err != nil {
		t.Fatal(err)
	}
	return document
}

func TestAnswerKeepsSectionAndTableIDsAfterJSONRoundTrip(t *testing.T) {
	var view View
	view.AddSection(Section{ID: "server_tls", MergedIDs: []string{"timeouts"}, Title: "Server TLS, timeouts"})
	view.AddTable(Table{ID: "sessions", Columns: []Column{{ID: "duration", Name: "for"}}, Rows: [][]Text{{PlainText("3 s")}}})
	stored, err := json.Marshal(view)
	if err != nil {
		t.Fatal(err)
	}

	loaded, _ := ParseView(stored)
	document := exportView(t, loaded)

	if got := document.Sections[0]; got.ID != "server_tls" || !slices.Equal(got.MergedIDs, []string{"timeouts"}) {
		t.Errorf("section = %+v, want server_tls merged with timeouts", got)
	}
	wantColumns := []DocumentKey{{ID: "duration", Key: "for"}}
	if got := document.Tables[0]; got.ID != "sessions" || !slices.Equal(got.Columns, wantColumns) || got.Rows[0]["for"] != "3 s" {
		t.Errorf("table = %+v, want sessions with the column duration under the key for", got)
	}
}

func TestAnswerStoredWithoutSectionIDsLoadsWithUnknownIDs(t *testing.T) {
	view, ok := ParseView([]byte(`{"Title": "Plan", "Parts": [{"Section": {"Title": "Risks", "Verdict": "watch"}}]}`))
	if !ok {
		t.Fatal("ParseView refused the view, want it loaded")
	}

	if got := exportView(t, view).Sections[0]; got.ID != "unknown" || got.Title != "Risks" {
		t.Errorf("section = %+v, want the id unknown and the title Risks", got)
	}
}

func TestChartLinesHaveAnIDAndAKey(t *testing.T) {
	line := ChartLine{ID: "cache_hits", Name: "cache hits", Points: []*float64{new(7.0)}}
	chart := exportView(t, View{Parts: []Part{{Chart: &Chart{Lines: []ChartLine{line}}}}}).Charts[0]

	if want := map[string][]*float64{line.Name: line.Points}; !reflect.DeepEqual(chart.Lines, want) {
		t.Errorf("lines = %v, want %v", chart.Lines, want)
	}
	if want := []DocumentKey{{ID: line.ID, Key: line.Name}}; !slices.Equal(chart.Series, want) {
		t.Errorf("series = %v, want %v", chart.Series, want)
	}
}
