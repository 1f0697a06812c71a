package errcode

import "testing"

func TestOnlyCertainRefusalsAreRefused(t *testing.T) {
	for code, want := range map[string]bool{
		"LOADING": true, "MASTERDOWN": true, "CLUSTERDOWN": true, "BUSY": true, "TRYAGAIN": true,
		"OOM": true, "NOSPACE": true, "READONLY": true,
		"UNCERTAIN": false, "ERR": false, "BUSYKEY": false, "": false,
	} {
		if got := Has(code, Refused); got != want {
			t.Errorf("%q counts as refused: %t, want %t", code, got, want)
		}
	}
}
