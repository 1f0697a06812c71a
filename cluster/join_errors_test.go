package cluster

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

func TestJoinTroubleFollowsFromTheTypesOfErrors(t *testing.T) {
	closed := addressError{"a:1", &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}}
	unknown := addressError{"b:1", &net.OpError{Op: "dial", Err: &net.DNSError{Name: "certificate.example"}}}
	caused := func(cause nodestatus.JoinCause) error {
		return addressError{"c:1", nodestatus.JoinError{Cause: cause, Err: errors.New("any words")}}
	}
	for want, err := range map[string]error{
		"other [] []":                errors.New("WRONGPASS certificate MASTERDOWN"),
		"nodes-absent [a:1] [b:1]":   errors.Join(errors.Join(caused(nodestatus.AwaitsFirstNode), closed), unknown),
		"awaits-first-node [c:1] []": errors.Join(errors.New("x"), caused(nodestatus.AwaitsFirstNode)),
		"no-quorum [d:1] []":         errors.Join(closed, addressError{"d:1", ErrDropped}),
		"no-quorum [e:1] []":         addressError{"e:1", ErrNoLeader},
		"certificate [d:1] []":       errors.Join(closed, addressError{"d:1", x509.UnknownAuthorityError{}}),
		"wrong-password [c:1] []":    errors.Join(caused(nodestatus.NoQuorum), caused(nodestatus.WrongPassword)),
	} {
		if got := describeJoinErrors(err); fmt.Sprint(got.Cause, " ", got.Addresses, got.Unreached) != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}
