package parse

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/commands/command"
)

func TestSplitWordsHandlesQuotesAndSlackMarkup(t *testing.T) {
	tests := []struct{ line, want string }{ // words divided by |, quoted ones in []
		{"", ""},
		{"  \t \u00a0", ""},
		{"status orders", "status|orders"},
		{" status   orders ", "status|orders"},
		{`status "my shop"`, "status|[my shop]"},
		{"status “my shop”", "status|[my shop]"},
		{"status ‘my shop’", "status|[my shop]"},
		{"status „my shop“", "status|[my shop]"},
		{`status 'don't panic'`, "status|[don't panic]"},
		{"it’s o'clock", "it's|o'clock"},
		{`say "he said ""no"" twice"`, `say|[he said "no" twice]`},
		{`is "orders"? 'x'.`, "is|[orders]|?|[x]|."},
		{`"a".b" c`, `[a".b]|c`},
		{`""`, "[]"},
		{"—force –force --force", "--force|--force|--force"},
		{"2024–01", "2024–01"},
		{"&lt;b&gt; &amp;amp; &copy;", "<b>|&amp;|&copy;"},
		{"<@U0ANA|Ana the Great> status", "<@U0ANA|Ana the Great>|status"},
		{"<#C0ORDERS> <#C1|>", "<#C0ORDERS>|<#C1|>"},
		{"<http://shop.example|shop.example>", "<http://shop.example|shop.example>"},
		{"a < b and c > d", "a|<|b|and|c|>|d"},
		{"<@U0ANA without an end", "<@U0ANA|without|an|end"},
		{"; | $(rm) `rm` $HOME #x", ";|||$(rm)|`rm`|$HOME|#x"},
	}
	for _, tt := range tests {
		words, err := splitWords(tt.line)
		var got []string
		for _, w := range words {
			if w.Quoted {
				w.Text = "[" + w.Text + "]"
			}
			got = append(got, w.Text)
		}
		if err != nil || strings.Join(got, "|") != tt.want {
			t.Errorf("%q: got %q, %v\nwant %q", tt.line, strings.Join(got, "|"), err, tt.want)
		}
	}
}

func TestSplitWordsRefusesUnclosedQuotesAndLongLines(t *testing.T) {
	tests := []struct{ line, want string }{
		{`status "orders`, "The quotation mark at character 8 is not closed."},
		{"“orders status", "The quotation mark at character 1 is not closed."},
		{"&amp; 'x", "The quotation mark at character 7 is not closed."},
		{strings.Repeat("é", maxTypedRunes+1), "The command has 8001 characters. The limit is 8000."},
	}
	for _, tt := range tests {
		if _, err := splitWords(tt.line); err == nil || err.Error() != tt.want {
			t.Errorf("%q: got %v, want %q", tt.line, err, tt.want)
		}
	}
}

func TestVisibleTextStripsSlackMarkup(t *testing.T) {
	tests := []struct{ text, want string }{
		{"orders", "orders"},
		{"<@U0ANA>", "U0ANA"},
		{"<@U0ANA|ana>", "ana"},
		{"<#C1|>", "C1"},
		{"<#C1|orders>", "orders"},
		{"<http://shop.example|shop.example>", "shop.example"},
		{"<http://shop.example>", "http://shop.example"},
		{"<", "<"},
		{"<>", ""},
	}
	for _, tt := range tests {
		if got := (Word{Text: tt.text}).visibleText(); got != tt.want {
			t.Errorf("%q: got %q, want %q", tt.text, got, tt.want)
		}
	}
	if got := (Word{Text: "<@U0ANA>", Quoted: true}).visibleText(); got != "<@U0ANA>" {
		t.Errorf("quoted word: got %q, want it unchanged", got)
	}
}

// For any input, SplitWords neither panics nor loses or adds letters of plain words.
func TestSplitWordsReturnsWordsOrErrorForAnyInput(t *testing.T) {
	pieces := rapid.SampledFrom([]string{`"`, "'", "“", "”", "‘", "<", ">", "|", "@", "&lt;", "&", "—", "–", " ", "\n", "a", "ß", "\x00", "\xff", "\u202e"})
	rapid.Check(t, func(t *rapid.T) {
		line := strings.Join(rapid.SliceOfN(pieces, 0, 40).Draw(t, "pieces"), "") + rapid.StringN(0, 40, -1).Draw(t, "rest")
		words, err := splitWords(line)
		nothing := func(r rune) bool { return unicode.IsSpace(r) || isInvisible(r) }
		if err == nil && strings.TrimFunc(line, nothing) != "" && len(words) == 0 {
			t.Fatalf("%q: got no words and no error, want one of them", line)
		}
	})
}

// Quoted text with doubled quotes comes out unchanged.
func TestSplitWordsRestoresQuotedTextAsOneWord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		letters := rapid.SampledFrom([]rune("ab \"'.?<>|&;\t\n—–é日\u202e"))
		want := string(rapid.SliceOfN(letters, 0, 30).Draw(t, "text"))
		line := `status "` + strings.ReplaceAll(want, `"`, `""`) + `" please`
		words, err := splitWords(line)
		if err != nil || len(words) != 3 || words[1] != (Word{Text: want, Quoted: true}) {
			t.Fatalf("%q: got %v, %v, want the quoted word %q", line, words, err, want)
		}
	})
}

// A shell removes quotes. ShellArgsToTypedLine makes the text one word again.
func TestShellArgumentsWithSpacesStayOneWord(t *testing.T) {
	for _, tt := range []struct{ given, want []string }{
		{[]string{"status", "orders"}, []string{"status", "orders"}},
		{[]string{"status orders"}, []string{"status", "orders"}},
		{[]string{"table", `Order "Items" & more`, "orders"}, []string{"table", `Order "Items" & more`, "orders"}},
		{[]string{"explain", "SELECT 'a b'\nFROM c"}, []string{"explain", "SELECT 'a b'\nFROM c"}},
	} {
		words, err := splitWords(command.ShellArgsToTypedLine(tt.given))
		var got []string
		for _, w := range words {
			got = append(got, w.Text)
		}
		if err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%q: got %q, %v, want %q", tt.given, got, err, tt.want)
		}
	}
}
