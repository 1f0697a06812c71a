package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// filledBucket returns a store with nine files, whose listings come from the pager.
func filledBucket(t *testing.T, p *pager) (s *s3Store, files []Stored) {
	s = storeBehind(t, p.serve)
	for i := range 9 {
		files = append(files, Stored{fmt.Sprint(i), 1})
		if err := s.Write(t.Context(), files[i].Name, strings.NewReader("x"), 1); err != nil {
			t.Fatal(err)
		}
	}
	return s, files
}

func TestS3ListsEachFileOnceDespiteFaultyPages(t *testing.T) {
	for _, isUnsorted := range []bool{false, true} {
		for _, fault := range []pageFault{pageIsRefused, pageIsShort, pageRepeats, pageIsEmpty} {
			p := &pager{size: 2, isUnsorted: isUnsorted, before: func(request int) pageFault {
				if request == 2 || request == 5 {
					return fault
				}
				return noFault
			}}
			s, want := filledBucket(t, p)
			got, err := s.List(t.Context())
			// Each fault costs one request beside the five pages, so a long listing never starts again.
			if !slices.Equal(got, want) || err != nil || p.requests.Load() != 7 {
				t.Errorf("fault %d, unsorted %t: the listing is %v, %v, after %d requests",
					fault, isUnsorted, got, err, p.requests.Load())
			}
		}
	}
}

func TestS3RefusesAListingThatIsShortOrEndless(t *testing.T) {
	for fault, want := range map[pageFault]string{
		pageIsShort: "Please try again", pageIsHTML: "tried again", pageRepeats: "repeats", pageIsEmpty: "repeats",
	} {
		s, _ := filledBucket(t, &pager{size: 2, before: func(request int) pageFault {
			if request > 2 && request < 100 {
				return fault
			}
			return noFault
		}})
		s.patience = time.Millisecond
		if got, err := s.List(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("fault %d: the listing is %v, %v", fault, got, err)
		}
	}
}

// The remaining files are deleted before the listing reaches them.
func TestS3AcceptsAnEmptyLastPage(t *testing.T) {
	p := &pager{size: 8}
	s, files := filledBucket(t, p)
	p.before = func(request int) pageFault {
		if request == 2 {
			if err := s.Remove(t.Context(), files[8].Name); err != nil {
				t.Error(err)
			}
		}
		return noFault
	}
	if got, err := s.List(t.Context()); !slices.Equal(got, files[:8]) || err != nil {
		t.Errorf("the listing is %v, %v", got, err)
	}
}

func TestS3AbandonsAPageThatHangs(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s, _ := filledBucket(t, &pager{size: 2, before: func(int) pageFault {
		cancel()
		<-t.Context().Done()
		return noFault
	}})
	if _, err := s.List(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("the listing ends with %v", err)
	}
}

// The archive writes a log file and a marker file before each page of a listing.
func TestRunningArchiveInASlowBucketIsGood(t *testing.T) {
	var isSlow bool
	d, p := newTestNode(t, 1, nil), &pager{size: 4}
	a := newArchiveIn(t, d, storeBehind(t, p.serve))
	p.before = func(int) pageFault {
		if isSlow {
			a.count(d, 1)
		}
		return noFault
	}
	a.count(d, 3)
	for i := range 12 { // These files keep the marker file several pages away from the log files.
		if err := a.to.Write(t.Context(), fmt.Sprint("other", i), strings.NewReader(""), 0); err != nil {
			t.Fatal(err)
		}
	}

	isSlow = true
	expectVerdict(t, a.to, CheckOptions{}, good, "1 keys")
	expectKeys(t, a.to, selection{}, "n")
}

// The last log file and the marker file are replaced during the first listing, which shows neither version.
func TestRestoreNoticesFilesThatVanishFromAListing(t *testing.T) {
	d, p := newTestNode(t, 1, nil), &pager{size: 100}
	a := newArchiveIn(t, d, storeBehind(t, p.serve))
	a.count(d, 2)
	d.write("SET", "last", "1")
	a.markAt = time.Time{}
	a.steps()

	last := a.parts[len(a.parts)-1].name()
	p.requests.Store(0)
	p.omits = func(request int, key string) bool {
		return request == 1 && (strings.HasSuffix(key, last) || strings.Contains(key, markPrefix))
	}
	expectKeys(t, a.to, selection{}, "last n")
}
