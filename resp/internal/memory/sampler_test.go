package memory

import (
	"testing"

	"github.com/laurocaetano/foxtail/resp/stats"
)

func TestSamplerReadsOncePerPeriod(t *testing.T) {
	s := Sampler{Process: new(stats.Memory)}
	s.Sample(0).Resident = 1
	if got := s.Sample(samplePeriod - 1).Resident; got != 1 {
		t.Errorf("the figure was read again within the period: %d", got)
	}
	if got := s.Sample(samplePeriod).Resident; got <= 1 {
		t.Errorf("the figure was not read after the period: %d", got)
	}
}
