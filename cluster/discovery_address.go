package cluster

import (
	"net"
	"slices"
	"time"
)

// Unless the operator has set an address (Config.NameGiven), Config.Announce is only what the node has detected on its
// machine. The node prefers the address in Config.Join at which it reaches itself, because other nodes use that list.

// ownAddressWait is how long a node waits for an address that may yet turn out to be its own. It is longer than the
// 30 s for which the DNS of Kubernetes caches an answer.
const ownAddressWait = 40 * time.Second

// mayBeOwnAddress reports whether a probed host name that did not answer may soon resolve to this node. This matters
// if the node is identified only by an IP address: if it joined now, it would be added beside the member that it
// should replace. The result is false after ownAddressWait, because the host may also be a dead member.
func (s *discovery) mayBeOwnAddress(answer probeResult) bool {
	isIdentified := s.foundSelf || s.cfg.Name != "" || s.cfg.NameGiven
	if isIdentified || net.ParseIP(s.cfg.Announce.Host) == nil {
		return false
	}

	a, err := ParseAddr(answer.addr)
	if answer.err == nil || err != nil {
		return false
	}

	isNameWithOwnPort := a.Port == s.cfg.Announce.Port && net.ParseIP(a.Host) == nil
	return isNameWithOwnPort && s.proc.now.Mono-s.firstRoundAt < ownAddressWait
}

// adoptOwnAddress sets this node's announced address to addr, at which a discovery probe has reached the node itself.
// It keeps an address that the operator has set, and does not switch to a loopback address.
func (s *discovery) adoptOwnAddress(addr string) {
	s.foundSelf = true
	a, err := ParseAddr(addr)
	if err != nil || s.cfg.NameGiven {
		return
	}
	if isLoopback(a.Host) && !isLoopback(s.cfg.Announce.Host) {
		return
	}

	s.cfg.Announce.Host, s.cfg.Announce.Port = a.Host, a.Port
	s.fallbackAddr = Addr{}
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// resumeStoredAddress lets a restarted member announce its stored address again if Config.Join lists that address. The
// member may have moved, so it keeps the detected address as a fallback until a probe has reached the member itself.
func (s *discovery) resumeStoredAddress() {
	stored, detected := s.id.Peers[s.id.Number], s.cfg.Announce
	if s.cfg.NameGiven || !slices.Contains(s.cfg.Join, stored.Client()) {
		return
	}
	s.cfg.Announce.Host, s.cfg.Announce.Port = stored.Host, stored.Port

	isUsable := !isLoopback(detected.Host) || isLoopback(stored.Host)
	if isUsable && detected != s.cfg.Announce {
		s.fallbackAddr = detected
	}
}

// doubtsOwnAddress reports whether this member announces a stored address at which it has not reached itself yet.
func (s *discovery) doubtsOwnAddress() bool { return s.fallbackAddr != Addr{} }

// dropFormerAddress announces the detected address, if the finished round shows that the member has left its stored
// one. The peers learn the address from new handshakes, because they cannot reach the member until then.
func (s *discovery) dropFormerAddress() {
	if !s.doubtsOwnAddress() || !slices.ContainsFunc(s.probes, s.showsMove) {
		return
	}
	s.cfg.Log.Warn("this node is no longer at its address in join, and announces its new address; update join on all "+
		"nodes", "former", s.cfg.Announce.Client(), "address", s.fallbackAddr.Client())
	s.cfg.Announce = s.fallbackAddr
	s.fallbackAddr = Addr{}
	s.peers.dialAgain()
}

// showsMove reports whether a probe shows that the announced address is no longer this node's. Another node at an IP
// address proves that. A host name may be out of date, and silence may be brief, so they count after ownAddressWait.
func (s *discovery) showsMove(answer probeResult) bool {
	if answer.addr != s.cfg.Announce.Client() || answer.isCopy {
		return false
	}

	hasWaited := answer.askedAt-s.firstRoundAt >= ownAddressWait
	if answer.err == nil {
		return hasWaited || net.ParseIP(s.cfg.Announce.Host) != nil
	}
	// Behind NAT, a node may be unable to reach itself at an address at which its peers do reach it.
	isReached := len(s.peers.inbound) > 0 && s.cfg.Announce.Port == s.fallbackAddr.Port
	return hasWaited && !isReached
}
