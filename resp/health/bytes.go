package health

import "fmt"

// Bytes returns a size for people, such as "850 MB" or "1.5 GB". The units are powers of 1024, as in the
// directives, so that a limit of 512mb reads 512 MB.
func Bytes[N int | int64](n N) string {
	size, units := float64(n), []string{"bytes", "KB", "MB", "GB", "TB"}
	i := 0
	for ; size >= 1024 && i < len(units)-1; i++ {
		size /= 1024
	}
	if size < 10 && i > 0 {
		return fmt.Sprintf("%.1f %s", size, units[i])
	}
	return fmt.Sprintf("%.0f %s", size, units[i])
}
