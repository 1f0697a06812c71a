package infotext

import (
	"testing"

	"github.com/laurocaetano/foxtail/resp/stats"
)

func TestPercentilesAreMicrosecondsWithThreeDecimals(t *testing.T) {
	var command stats.Command
	command.Took(3)
	command.Took(2047)
	if got, want := Percentiles(&command.Times, []string{"50", "99.9"}), "p50=0.003,p99.9=2.047"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFieldsHaveTheFormatOfRedis(t *testing.T) {
	for value, want := range map[any]string{
		"text": "text", -1: "-1", int64(-2): "-2", uint64(1 << 63): "9223372036854775808", uint32(7): "7",
		true: "1", false: "0", 2.0 / 3: "0.67",
		Bytes(1023):    "1023\r\nf_human:1023B",
		Bytes(1024):    "1024\r\nf_human:1.00K",
		Bytes(3 << 19): "1572864\r\nf_human:1.50M",
		Bytes(1 << 30): "1073741824\r\nf_human:1.00G",

		CommandStats(2, 5, 2.5, 3, 1): "calls=2,usec=5,usec_per_call=2.50,rejected_calls=3,failed_calls=1",
	} {
		if got := string(AppendField(nil, "f", value)); got != "f:"+want+"\r\n" {
			t.Errorf("%T %v gives %q, want the value %q", value, value, got, want)
		}
	}
}
