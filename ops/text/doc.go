// Package text groups the packages that only check or write text. It has no code of its own.
// Packages markdown and shell quote, secrets recognises secrets, and hostvar words advice about settings.
// Each can be read alone, beginning with the file of its name.
package text
