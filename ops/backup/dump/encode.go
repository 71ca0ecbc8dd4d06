package dump

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"filippo.io/age"
	"github.com/DataDog/zstd"
	"github.com/cespare/xxhash/v2"

	"github.com/dbbot/dbbot/ops"
)

// zstdLevel is the compression level. Level 3 needs half as much CPU time again for 2 % less data
// (measured).
const zstdLevel = 1

// frameSize is the number of bytes in one frame of zstd. The library compresses a whole frame faster than a stream, which it must
// copy into a ring buffer. Every reader of zstd accepts several frames in one file.
const frameSize = 1 << 20

// encode compresses what produce writes, encrypts it if there are recipients, and writes it to output. It compresses as many frames
// at a time as there are threads.
func encode(output io.Writer, recipients []age.Recipient, threads int, produce func(io.Writer) error) error {
	if len(recipients) > 0 {
		encryptor, err := age.Encrypt(output, recipients...)
		if err == nil {
			err = encode(encryptor, nil, threads, produce)
		}
		if err != nil {
			return err
		}
		return encryptor.Close()
	}

	compressor := &zstdWriter{output: output}
	for range threads {
		compressor.frames = append(compressor.frames, &zstdFrame{library: zstd.NewCtx()})
	}
	buffer := bufio.NewWriterSize(compressor, threads*frameSize)
	if err := produce(buffer); err != nil {
		return err
	}
	return buffer.Flush()
}

// zstdWriter divides each write between its frames, and compresses them in parallel.
type zstdWriter struct {
	output io.Writer
	frames []*zstdFrame
}

func (z *zstdWriter) Write(p []byte) (int, error) {
	var frames []*zstdFrame
	for part := range slices.Chunk(p, len(p)/len(z.frames)+1) {
		frame := z.frames[len(frames)]
		frame.input = part
		frames = append(frames, frame)
	}
	if err := errors.Join(ops.MapParallel(frames, (*zstdFrame).compress)...); err != nil {
		return 0, err
	}

	for _, frame := range frames {
		if _, err := z.output.Write(frame.output); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

type zstdFrame struct {
	library       zstd.Ctx
	input, output []byte
}

// compress uses the C library of zstd. Its Go binding omits the checksum of the uncompressed data, with which `zstd -d` finds damage.
// So compress adds it according to RFC 8878: a flag in the byte after the magic number, and four bytes at the end.
func (z *zstdFrame) compress() (err error) {
	if z.output, err = z.library.CompressLevel(z.output, z.input, zstdLevel); err != nil {
		return err
	}
	const checksumFlag = 1 << 2
	z.output[4] |= checksumFlag
	z.output = binary.LittleEndian.AppendUint32(z.output, uint32(xxhash.Sum64(z.input))) // #nosec G115: the format has only the lower half
	return nil
}
