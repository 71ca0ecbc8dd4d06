package picture

import (
	"bytes"
	"image/png"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
)

func generatePoints(n int, of func(i int) float64) []*float64 {
	points := make([]*float64, n)
	for i := range points {
		if v := of(i); !math.IsNaN(v) {
			points[i] = &v
		}
	}
	return points
}

// newExampleCharts returns charts like those of the commands, with all of their features.
func newExampleCharts() map[string]answer.Chart {
	r := rand.New(rand.NewPCG(1, 2))
	start := time.Date(2026, 11, 23, 13, 30, 0, 0, time.UTC)
	now := func(v float64) *float64 { return &v }
	wave := func(i, n int) float64 { return 0.5 - 0.5*math.Cos(2*math.Pi*float64(i)/float64(n)) }
	connections := answer.Chart{
		Title: "Connections", Start: start, Step: 15 * time.Minute, Zone: "Europe/Berlin", Latest: now(34), ShowsPeaks: true,
		Limit: &answer.ChartLimit{Name: "37 usable", Value: 37},
		Lines: []answer.ChartLine{
			{Name: "in use", Points: generatePoints(96, func(i int) float64 {
				if i > 50 && i < 54 {
					return math.NaN()
				}
				return math.Round(12 + 20*wave(i, 96) + 3*r.Float64())
			})},
			{Name: "at work", Points: generatePoints(96, func(i int) float64 {
				if i > 50 && i < 54 {
					return math.NaN()
				}
				return math.Round(2 + 6*wave(i, 96)*r.Float64())
			})},
		},
	}
	size := answer.Chart{
		Title: "Size", Unit: answer.InBytes, Start: start.AddDate(0, -1, 0), Step: 6 * time.Hour, Zone: "America/New_York", Latest: now(96.3 * (1 << 30)), AxisFromLowest: true, ShowsPeaks: true,
		Lines: []answer.ChartLine{{Name: "size", Points: generatePoints(120, func(i int) float64 { return (94 + float64(i)/52) * (1 << 30) })}},
	}
	cached := answer.Chart{
		Title: "Cache hit ratio", Unit: answer.InPercent, Start: start, Step: time.Minute, Latest: now(99.1), AxisFromLowest: true,
		Lines: []answer.ChartLine{{Name: "found", Points: generatePoints(60, func(int) float64 { return 99 + 0.9*r.Float64() })}},
	}
	spent := answer.Chart{
		Title: "Time in statements a second", Unit: answer.InSeconds, Start: start, Step: 2 * time.Hour, Zone: "Asia/Kolkata", Latest: now(0.34),
		Lines: []answer.ChartLine{{Name: "in statements", Points: generatePoints(84, func(i int) float64 { return 0.2 + 0.5*wave(i, 12)*r.Float64() })}},
	}
	flat := answer.Chart{
		Title: "Replication lag", Unit: answer.InSeconds, Start: start, Step: time.Minute, Latest: now(0), ShowsPeaks: true,
		Lines: []answer.ChartLine{{Name: "lag", Points: generatePoints(3, func(int) float64 { return 0 })}},
	}
	empty := answer.Chart{Title: "Nothing", Start: start, Step: time.Minute, Lines: []answer.ChartLine{{Name: "x", Points: make([]*float64, 10)}}}
	return map[string]answer.Chart{"connections": connections, "size": size, "cached": cached, "spent": spent, "flat": flat, "empty": empty}
}

// TestChartIsDrawnAsSmallOpaquePNGOfFixedSize writes the pictures to the directory in PICTURES, if set, so that people can look at them.
func TestChartIsDrawnAsSmallOpaquePNGOfFixedSize(t *testing.T) {
	for name, chart := range newExampleCharts() {
		data, err := Draw(chart)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		image, err := png.Decode(bytes.NewReader(data))
		if err != nil || image.Bounds().Dx() != width || image.Bounds().Dy() != height {
			t.Errorf("%s: bounds = %v, %v, want %d by %d", name, image.Bounds(), err, width, height)
		}
		if _, _, _, alpha := image.At(0, 0).RGBA(); alpha != 0xffff {
			t.Errorf("%s: alpha of the background = %#x, want opaque", name, alpha)
		}
		if len(data) > 200<<10 {
			t.Errorf("%s: size = %d bytes, want at most 200 KiB", name, len(data))
		}
		if dir := os.Getenv("PICTURES"); dir != "" {
			if err := os.WriteFile(filepath.Join(dir, name+".png"), data, 0o600); err != nil {
				t.Error(err)
			}
		}
	}
}

// BenchmarkDraw draws a picture with two lines and a limit.
//
//	go test -run - -bench . ./bot/picture
func BenchmarkDraw(b *testing.B) {
	chart := newExampleCharts()["connections"]
	for b.Loop() {
		if _, err := Draw(chart); err != nil {
			b.Fatal(err)
		}
	}
}
