package backup

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestPointInTimeArgumentsAreParsed(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 12, 23, 0, 10, 0, 0, berlin)
	for text, want := range map[string]string{ // The expected times are in UTC.
		"2026-03-01T02:03:04Z": "2026-03-01 02:03:04.000", "2026-03-01 02:03:04": "2026-03-01 01:03:04.000",
		"2026-03-01T02:03:04.5-05:00": "2026-03-01 07:03:04.500", "2026-7-1 2:03": "2026-07-01 00:03:00.000",
		" 2026-12-22  14:03 ": "2026-12-22 13:03:00.000", "2026-12-22T14:03": "2026-12-22 13:03:00.000",
		"2026-12-22 14:03:07.412 CET": "2026-12-22 13:03:07.412", "2026-10-25 02:30 CEST": "2026-10-25 00:30:00.000",
		"2026-12-22 14:03 Asia/Tokyo": "2026-12-22 05:03:00.000", "2026-12-22 14:03 +0530": "2026-12-22 08:33:00.000",
		"00:05": "2026-12-22 23:05:00.000", "0:05:04,567": "2026-12-22 23:05:04.567",
		"23:50": "2026-12-22 22:50:00.000", "14:03": "2026-12-22 13:03:00.000", "23:05 utc": "2026-12-22 23:05:00.000",
		"00:11": "2026-12-22 23:11:00.000", // A time one minute ahead means today, because the local clock may be slow.
		"5m":    "2026-12-22 23:05:00.000", "-5m": "2026-12-22 23:05:00.000", "5 min ago": "2026-12-22 23:05:00.000",
		"1h30m": "2026-12-22 21:40:00.000", "1d 2h": "2026-12-21 21:10:00.000",
	} {
		got, err := parseMoment(text, now)
		if shown := time.UnixMilli(got.unixMs).UTC().Format(shownTime); err != nil || shown != want {
			t.Errorf("%q: %s, %v, want %s", text, shown, err, want)
		}
	}
	if got, err := parseMoment("77", now); err != nil || got != (pointInTime{index: 77}) {
		t.Errorf("77: %+v, %v", got, err)
	}
	for text, want := range map[string]string{
		"0": "not a valid time", "-1": "not a valid time", "yesterday": "not a valid time",
		"25:00:00": "not a valid time", "2026-03-01": "not a valid time",
		"2026-02-30 10:00": "not a valid time", "5M": "not a valid time", "0m": "not a valid time",
		"99999w": "not a valid time", " ": "not a valid time",
		"1970-01-01T00:00:00Z": "not a valid time", "14:03 EST": "zone", "2:03 pm": "zone",
		"2026-10-25 02:30": "add +02:00 for the first, or +01:00", "2026-03-29 02:30": "left out",
	} {
		if got, err := parseMoment(text, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %s, %v, want %q", text, got, err, want)
		}
	}
	if got, err := parseMoment(showTime(firstMs+7), time.Now()); err != nil || got.unixMs != firstMs+7 {
		t.Errorf("what is shown is read as %s, %v", got, err)
	}
}
