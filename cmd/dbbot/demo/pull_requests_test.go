package demo

import "testing"

func TestPullRequestPageEscapesSubjectAndComment(t *testing.T) {
	t.Parallel()
	const markup, escaped = `<b id="x">&'`, "&lt;b id=&#34;x&#34;&gt;&amp;&#39;"
	for markdown, want := range map[string]string{
		markup:                          escaped,
		"`" + markup + "`":              "<code>" + escaped + "</code>",
		"```sql\n" + markup + "```":     "<pre>" + escaped + "</pre>",
		"### " + markup + "\ntext":      "<h3>" + escaped + "</h3>text",
		"<sub>" + markup + "</sub>":     "<small>" + escaped + "</small>",
		"<!-- marker -->\n</article>%s": "&lt;/article&gt;%s",
	} {
		want = "<h2>" + escaped + "</h2><article>" + want + "</article>"
		if got := renderPullRequest(markup, markdown); got != want {
			t.Errorf("%q: got %s, want %s", markdown, got, want)
		}
	}
}
