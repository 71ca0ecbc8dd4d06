// Package answer has what an answer consists of, as plain data: sections, tables, code, charts and buttons. Slack, a terminal, JSON and CSV show the
// same data. Begin with view.go.
//
// A View holds the details, and its Short is what people see first. People read it at 3 a.m. on a phone, and many are not
// native speakers:
//
//   - The title is the answer. Green needs a fact that dbbot has read.
//   - Write up to 20 words a sentence, with active verbs, without semicolons and contractions. Give numbers a unit.
//   - An error says what happened, whether anything changed, and what to do now.
//   - A button has a verb and an object.
//   - Slack shows "today at 9:53 PM", so write "since", "until" or "by" before a time.
package answer
