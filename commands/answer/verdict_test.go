package answer_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

func TestTitleIsNeverGreenerThanItsSections(t *testing.T) {
	for _, tt := range []struct{ title, section, want ops.Severity }{
		{ops.OK, ops.Critical, ops.Critical},
		{ops.OK, ops.Unknown, ops.Unknown},
		{ops.Critical, ops.OK, ops.Critical},
		{ops.NoSeverity, ops.Critical, ops.NoSeverity},
	} {
		view := answer.View{Short: answer.NewShort(tt.title, "Title")}
		view.Short.AddParagraph(tt.section, answer.PlainText("A line."))
		if got := view.FirstAnswer().Severity; got != tt.want {
			t.Errorf("title %q above section %q = %q, want %q", tt.title, tt.section, got, tt.want)
		}
	}
}

func TestShortAnswerDetailsAndJSONShareOneVerdict(t *testing.T) {
	for name, tt := range map[string]struct {
		short, details, section, want ops.Severity
		wantTitle                     string
	}{
		"only the short answer judges":     {ops.Critical, ops.NoSeverity, ops.NoSeverity, ops.Critical, "Short"},
		"neutral answer with good details": {ops.NoSeverity, ops.OK, ops.OK, ops.NoSeverity, "Short"},
		"both are good":                    {ops.OK, ops.OK, ops.OK, ops.OK, "Short"},
		"problem only in the details":      {ops.OK, ops.Warning, ops.Warning, ops.Warning, "Short. Slots: one is unused"},
		"unknown only in the details":      {ops.OK, ops.Unknown, ops.Unknown, ops.Unknown, "Short, but not everything was checked"},
		"side note in good details":        {ops.OK, ops.OK, ops.Warning, ops.OK, "Short"},
		"list of past failures":            {ops.NoSeverity, ops.NoSeverity, ops.Critical, ops.NoSeverity, "Short"},
	} {
		view := answer.View{Title: "Details", Severity: tt.details, Short: answer.NewShort(tt.short, "Short")}
		view.AddSection(answer.Section{Title: "Slots", Severity: tt.section, Summary: answer.PlainText("one is unused")})

		var document answer.Document
		encoded, err := answer.MarshalDocument(view)
		if err != nil || json.Unmarshal(encoded, &document) != nil {
			t.Fatalf("%s: document = %s, %v", name, encoded, err)
		}

		verdicts := []ops.Severity{view.Verdict(), view.FirstAnswer().Verdict(), view.Details().Verdict(), document.Severity}
		if !slices.Equal(slices.Compact(slices.Clone(verdicts)), []ops.Severity{tt.want}) {
			t.Errorf("%s: verdicts = %q, want all %q", name, verdicts, tt.want)
		}
		if document.Headline != tt.wantTitle || document.Title != "Details" {
			t.Errorf("%s: headline = %q, title = %q; want %q and Details", name, document.Headline, document.Title, tt.wantTitle)
		}
	}
}

func TestLongSentenceBecomesTitleOfWholeWords(t *testing.T) {
	for sentence, want := range map[string]string{
		"1 migration pending.": "1 migration pending",
		"Migration 20250102000000_add_a_nickname_to_each_customer failed. Nothing more is applied until this is fixed.": "Migration 20250102000000_add_a_nickname_to_each_customer failed",
		strings.Repeat("größer, ", 20): strings.Repeat("größer, ", 11) + "größer …",

		"dbbot, " + strings.Repeat("word ", 30): "dbbot, " + strings.Repeat("word ", 18) + "…",
	} {
		if got, _ := answer.TitleFromSentence(answer.PlainText(sentence)); got != want {
			t.Errorf("title of %q = %q, want %q", sentence, got, want)
		}
	}
}
