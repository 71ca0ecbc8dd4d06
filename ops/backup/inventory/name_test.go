package inventory

import "testing"

func TestDecodeNameConvertsSingleByteEncodingsToUTF8(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ written, encoding, want string }{
		{"größe", "UTF8", "größe"},
		{"gr\xf6\xdfe", "LATIN1", "größe"},
		{"gr\xf6\xdfe", "SQL_ASCII", "größe"},
		{"größe", "SQL_ASCII", "größe"},
		{"\xd2\xee\xe2\xe0\xf0", "WIN1251", "Товар"},
		{"\xf4\xcf\xd7\xc1\xd2", "KOI8R", "Товар"},
	} {
		if got := DecodeName(tt.written, tt.encoding); got != tt.want || !CanDecodeName(got, tt.encoding) {
			t.Errorf("DecodeName(%q, %s) = %q, want %q", tt.written, tt.encoding, got, tt.want)
		}
	}
	if CanDecodeName("商品", "EUC_JP") || !CanDecodeName("item", "EUC_JP") {
		t.Error("CanDecodeName is wrong for EUC_JP, want true only for ASCII names")
	}
}
