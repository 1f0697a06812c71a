package expression

import (
	"bytes"
	"fmt"
	"math"
	"strings"
)

const (
	secondsPerDay = 86400
	secondsMax    = 1 << 55 // secondsMax bounds Unix times so that the year fits into 32 bits.
	timeBytesMax  = 1023    // timeBytesMax limits the length of the result of timefmt.
)

// date is a time in UTC, in the Gregorian calendar.
type date struct {
	unix                 int64
	year, month, day     int64 // month and day count from 1
	weekday, yearday     int64 // weekday is 0 on Sunday, and yearday is 0 on January 1.
	hour, minute, second int64
}

func floorDiv(a, b int64) int64 { return (a - floorMod(a, b)) / b }
func floorMod(a, b int64) int64 { return (a%b + b) % b }

// daysOf returns the number of days from 1970-01-01 to the given date. The formula lets years begin in March, so that
// a leap day is the last day of a year.
func daysOf(year, month, day int64) int64 {
	month -= 3
	if month < 0 {
		year, month = year-1, month+12
	}
	leaps := floorDiv(year, 4) - floorDiv(year, 100) + floorDiv(year, 400)
	return 365*year + leaps + (153*month+2)/5 + day - 719469
}

func dateOf(unix int64) date {
	days, clock := floorDiv(unix, secondsPerDay), floorMod(unix, secondsPerDay)
	d := date{unix: unix, weekday: floorMod(days+4, 7), hour: clock / 3600, minute: clock / 60 % 60, second: clock % 60}
	for d.year = 1971 + floorDiv(400*days, 146097); daysOf(d.year, 1, 1) > days; {
		d.year--
	}
	d.yearday = days - daysOf(d.year, 1, 1)
	for d.month = min(d.yearday/28+1, 12); daysOf(d.year, d.month, 1) > days; {
		d.month--
	}
	d.day = days - daysOf(d.year, d.month, 1) + 1
	return d
}

// ofDate wraps f as an expression function that takes a Unix time. The function returns null for an argument that is
// not a number, is before 1970 or is too large.
func ofDate(f func(date) int64) *function {
	return &function{1, 1, func(_ *Evaluator, _ string, args []Value) Value {
		if n, ok := args[0].AsNumber(); ok && n >= 0 && n < secondsMax {
			return NumberOf(float64(f(dateOf(int64(n)))))
		}
		return Value{Kind: Null}
	}}
}

var (
	weekdayNames = strings.Fields("Sunday Monday Tuesday Wednesday Thursday Friday Saturday")
	monthNames   = strings.Fields(`January February March April May June July August September October November
		December`)

	// shorthands maps strftime's composite specifiers, such as %F, to their expansions in the C locale.
	shorthands = map[byte]string{'c': "%a %b %e %T %Y", 'D': "%m/%d/%y", 'x': "%m/%d/%y", 'F': "%Y-%m-%d",
		'T': "%H:%M:%S", 'X': "%H:%M:%S", 'R': "%H:%M", 'r': "%I:%M:%S %p", 'h': "%b", 'n': "\n", 't': "\t"}
)

// conversion parses one strftime specifier from layout, which is the text after a percent sign. It returns the
// optional flag, the letter and the remaining layout. letter is 0 if layout is empty.
func conversion(layout string) (flag, letter byte, rest string) {
	if len(layout) > 1 && strings.IndexByte("-_0^EO", layout[0]) >= 0 {
		flag, layout = layout[0], layout[1:]
	}
	if layout == "" {
		return 0, 0, ""
	}
	return flag, layout[0], layout[1:]
}

func formatTime(ev *Evaluator, name string, args []Value) Value {
	layout := "%FT%TZ"
	if len(args) == 2 {
		if args[1].Kind != String {
			return ev.wrongType(name, args, 1, isStringType)
		}
		layout = string(args[1].Text)
	}
	if n, ok := args[0].AsNumber(); ok && math.Abs(n) < secondsMax {
		d := dateOf(int64(n))
		if text := d.append(nil, layout); len(text) > 0 && len(text) <= timeBytesMax && ev.take(16*len(text)) {
			return StringOf(text)
		}
	}
	return Value{Kind: Null}
}

// append formats d with a strftime layout and appends the text to dst. It stops early once dst exceeds timeBytesMax.
func (d *date) append(dst []byte, layout string) []byte {
	for layout != "" && len(dst) <= timeBytesMax {
		if layout[0] != '%' {
			dst, layout = append(dst, layout[0]), layout[1:]
			continue
		}

		flag, letter, rest := conversion(layout[1:])
		if long, ok := shorthands[letter]; ok {
			dst = d.append(dst, long)
		} else if n, width, ok := d.number(letter); ok {
			// The flag '-' omits the padding, '_' pads with spaces and '0' with zeros. %e, %k and %l default to spaces.
			switch {
			case flag == '-':
				dst = fmt.Appendf(dst, "%d", n)
			case flag == '_' || flag != '0' && strings.IndexByte("ekl", letter) >= 0:
				dst = fmt.Appendf(dst, "%*d", width, n)
			default:
				dst = fmt.Appendf(dst, "%0*d", width, n)
			}
		} else if word := d.word(letter); word == "" {
			// An unknown conversion is copied unchanged.
			dst = append(dst, layout[:len(layout)-len(rest)]...)
		} else if flag == '^' {
			dst = append(dst, strings.ToUpper(word)...)
		} else {
			dst = append(dst, word...)
		}
		layout = rest
	}
	return dst
}

// word returns the text of a non-numeric strftime conversion, or "" if letter names no such conversion.
func (d *date) word(letter byte) string {
	switch letter {
	case 'a':
		return weekdayNames[d.weekday][:3]
	case 'A':
		return weekdayNames[d.weekday]
	case 'b':
		return monthNames[d.month-1][:3]
	case 'B':
		return monthNames[d.month-1]
	case 'p':
		return [...]string{"AM", "PM"}[d.hour/12]
	case 'P':
		return [...]string{"am", "pm"}[d.hour/12]
	case 'z':
		return "+0000"
	case 'Z':
		return "GMT"
	case '%':
		return "%"
	}
	return ""
}

// number returns the value of a numeric strftime conversion, and the width to which the value is padded. ok is false if
// letter names no numeric conversion.
func (d *date) number(letter byte) (n int64, width int, ok bool) {
	sinceMonday := (d.weekday + 6) % 7
	switch width = 2; letter {
	case 'Y':
		n, width = d.year, 1
	case 'C':
		n = floorDiv(d.year, 100)
	case 'y':
		n = floorMod(d.year, 100)
	case 'm':
		n = d.month
	case 'd', 'e':
		n = d.day
	case 'j':
		n, width = d.yearday+1, 3
	case 'H', 'k':
		n = d.hour
	case 'I', 'l':
		n = (d.hour+11)%12 + 1
	case 'M':
		n = d.minute
	case 'S':
		n = d.second
	case 's':
		n, width = d.unix, 1
	case 'u':
		n, width = sinceMonday+1, 1
	case 'w':
		n, width = d.weekday, 1
	case 'U':
		n = (d.yearday + 7 - d.weekday) / 7
	case 'W':
		n = (d.yearday + 7 - sinceMonday) / 7
	case 'G', 'g', 'V': // a week of ISO 8601 belongs to the year of its Thursday
		thursday := dateOf(d.unix + (3-sinceMonday)*secondsPerDay)
		if letter != 'V' {
			// %G and %g are the %Y and %y of that Thursday.
			return thursday.number(letter - 'G' + 'Y')
		}
		n = thursday.yearday/7 + 1
	default:
		return 0, 0, false
	}
	return n, width, true
}

// timeReader reads a time as strptime does.
type timeReader struct {
	date
	text              []byte
	isHalfDay, isPM   bool
	hasDay, isYearday bool
}

// parseTime implements parsetime(text, layout). It returns the Unix time, or null if the text does not match the
// strptime layout. As in Redis, a UTC offset is ignored.
func parseTime(ev *Evaluator, args []Value) Value {
	r := timeReader{date: date{year: 1900, month: 1}, text: args[0].Text}
	if !ev.take(16*len(args[1].Text)) || !r.read(string(args[1].Text)) {
		return Value{Kind: Null}
	}
	if r.isHalfDay {
		r.hour %= 12
		if r.isPM {
			r.hour += 12
		}
	}
	if r.isYearday && !r.hasDay {
		r.month, r.day = 1, r.yearday
	}
	return NumberOf(float64(daysOf(r.year, r.month, r.day)*secondsPerDay + r.hour*3600 + r.minute*60 + r.second))
}

const whiteSpace = " \t\n\v\f\r"

// read consumes r.text according to a strptime layout, and reports whether the text matches.
func (r *timeReader) read(layout string) bool {
	for ok := true; layout != ""; {
		first := layout[:1]
		switch layout = layout[1:]; {
		case strings.Contains(whiteSpace, first):
			r.text = bytes.TrimLeft(r.text, whiteSpace)
		case first != "%":
			r.text, ok = bytes.CutPrefix(r.text, []byte(first))
		default:
			var letter byte
			_, letter, layout = conversion(layout)
			ok = r.readConversion(letter)
		}
		if !ok {
			return false
		}
	}
	return true
}

// readConversion consumes the text of one strptime conversion, and reports whether that text is valid.
func (r *timeReader) readConversion(letter byte) (ok bool) {
	var n int64
	// The arguments of r.digits are the maximum number of digits, and the least and the greatest valid value.
	switch letter {
	case 'Y':
		r.year, ok = r.digits(4, 0, 9999)
	case 'y':
		n, ok = r.digits(2, 0, 99)
		// As in POSIX, 69 to 99 mean 1969 to 1999, and 0 to 68 mean 2000 to 2068.
		r.year = 1969 + (n+31)%100
	case 'm':
		r.month, ok = r.digits(2, 1, 12)
	case 'b', 'B':
		n, ok = r.name(monthNames)
		r.month = n + 1
	case 'a', 'A':
		_, ok = r.name(weekdayNames)
	case 'd', 'e':
		r.day, ok = r.digits(2, 1, 31)
		r.hasDay = true
	case 'j':
		r.yearday, ok = r.digits(3, 1, 366)
		r.isYearday = true
	case 'H', 'k', 'I', 'l':
		r.isHalfDay = letter == 'I' || letter == 'l'
		r.hour, ok = r.digits(2, 0, 23)
		if ok && r.isHalfDay {
			ok = r.hour >= 1 && r.hour <= 12
		}
	case 'p':
		n, ok = r.name([]string{"AM", "PM"})
		r.isPM = n == 1
	case 'M':
		r.minute, ok = r.digits(2, 0, 59)
	case 'S':
		r.second, ok = r.digits(2, 0, 61)
	case 's':
		n, ok = r.digits(17, 0, secondsMax)
		r.date = dateOf(n)
	case 'u', 'w':
		_, ok = r.digits(1, 0, 7)
	case 'z':
		r.text = bytes.TrimLeft(r.text, whiteSpace)
		if ok = len(r.text) > 0 && strings.IndexByte("Z+-", r.text[0]) >= 0; ok {
			r.text = bytes.TrimLeft(r.text[1:], "0123456789:")
		}
	case 'Z':
		r.text, ok = bytes.TrimLeft(r.text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"), true
	case '%':
		r.text, ok = bytes.CutPrefix(r.text, []byte("%"))
	default:
		long, isKnown := shorthands[letter]
		return isKnown && r.read(long)
	}
	return ok
}

// digits reads a number of at most count digits.
func (r *timeReader) digits(count int, least, most int64) (n int64, ok bool) {
	r.text = bytes.TrimLeft(r.text, whiteSpace)
	for ; count > 0 && len(r.text) > 0; count-- {
		digit := r.text[0] - '0' // A byte below '0' wraps around to more than 9.
		if digit > 9 || 10*n > most {
			break
		}
		n = 10*n + int64(digit)
		r.text = r.text[1:]
		ok = true
	}
	return n, ok && n >= least && n <= most
}

// name consumes one of names, or its three-letter abbreviation, ignoring case, and returns its index in names.
func (r *timeReader) name(names []string) (position int64, ok bool) {
	for i, name := range names {
		for _, n := range []int{len(name), min(len(name), 3)} {
			if len(r.text) >= n && strings.EqualFold(string(r.text[:n]), name[:n]) {
				r.text = r.text[n:]
				return int64(i), true
			}
		}
	}
	return 0, false
}
