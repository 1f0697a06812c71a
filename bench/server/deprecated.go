package server

// KillAll kills servers in order, and stops at the first error.
//
// Deprecated: Use [Process.Kill].
func KillAll(servers ...*Server) error {
	for _, s := range servers {
		if err := s.Kill(); err != nil {
			return err
		}
	}
	return nil
}
