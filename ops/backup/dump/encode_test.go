package dump

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/dbbot/dbbot/ops/testkit"
)

func decodeZstd(t *testing.T, packed []byte) ([]byte, error) {
	t.Helper()
	decoder, err := zstd.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	return io.ReadAll(decoder)
}

func TestCompressedFramesKeepTheirOrderAndHaveChecksums(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	var text []byte
	for n := 0; len(text) < 4*frameSize; n++ {
		text = fmt.Appendf(text, "row %d\n", n)
	}

	for _, threads := range []int{1, 3} {
		for _, size := range []int{1, 2, frameSize, 3*frameSize + 1, len(text)} {
			var packed bytes.Buffer
			err := encode(&packed, nil, threads, func(w io.Writer) error {
				_, err := io.Copy(w, io.MultiReader(bytes.NewReader(text[:size/3]), bytes.NewReader(text[size/3:size])))
				return err
			})
			if got, decodeErr := decodeZstd(t, packed.Bytes()); err != nil || decodeErr != nil || !bytes.Equal(got, text[:size]) {
				t.Errorf("%d threads: decoded %d bytes, %v, %v; want the same %d", threads, len(got), err, decodeErr, size)
			}

			packed.Bytes()[packed.Len()-1]++
			if _, err := decodeZstd(t, packed.Bytes()); err == nil || !strings.Contains(err.Error(), "CRC") {
				t.Errorf("%d threads, %d bytes: error after damage = %v, want a wrong checksum", threads, size, err)
			}
		}
	}
}
