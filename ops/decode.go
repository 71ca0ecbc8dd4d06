package ops

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText decodes a file that begins with a byte-order mark, as PowerShell and editors on Windows write it. Any
// other file keeps its bytes.
func DecodeText(content []byte) string {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // neither decoder can fail
	return string(decoded)
}
