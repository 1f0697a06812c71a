package infotext

import (
	"strings"
	"testing"
)

func TestZerosHaveTheNumberFormatsOfRedis(t *testing.T) {
	for title, want := range map[string]string{
		"Persistence": "current_fork_perc:0.00\r\ncurrent_save_keys_processed:0\r\n",
		"Stats":       "expired_stale_perc:0.00\r\n",
		"CPU":         "used_cpu_sys_children:0.000000\r\nused_cpu_user_children:0.000000\r\n",
	} {
		if got := string(AppendZeros(nil, title)); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", title, got, want)
		}
	}
}
