package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"orbit-relay/internal/retry"
	"orbit-sdk/orbit"
)

const (
	// lockID spells "orbitrly".
	lockID        = 0x6f72626974726c79
	schemaVersion = 1
	// checkInterval is the pause between attempts to connect or to take the lock, and between the leader's pings.
	checkInterval = time.Second
	// sessionTimeout is the silence after which Postgres ends the session of a frozen relay, which frees the lock.
	sessionTimeout = "10s"
	queryTimeout   = 30 * time.Second
)

var errPooler = errors.New("the relay needs a direct connection to Postgres, but this one goes through a pooler")

type relay struct {
	options *options
	outbox  outbox
	client  *orbit.Client
	status  *status
}

// run connects again after every error, except one that only the operator can fix.
func (r *relay) run(ctx context.Context, config *pgx.ConnConfig) error {
	for {
		err := r.session(ctx, config)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errPooler) {
			return err
		}
		r.status.setDisconnected(err)
		retry.Pause(ctx, checkInterval)
	}
}

// session holds one connection: as a standby until it has the lock, and then as the leader.
func (r *relay) session(ctx context.Context, config *pgx.ConnConfig) error {
	conn, err := connect(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for {
		isLeader, err := tryLock(ctx, conn)
		if err != nil {
			return err
		}
		if isLeader {
			break
		}
		r.status.setRole(standby)
		retry.Pause(ctx, checkInterval)
	}
	return r.lead(ctx, conn)
}

func connect(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	if err := prepareSession(ctx, conn); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return conn, nil
}

func prepareSession(ctx context.Context, conn *pgx.Conn) error {
	// A pooler invents the process id of the handshake. The lock and settings would stay on a shared connection.
	var pid uint32
	if err := conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeSimpleProtocol).Scan(&pid); err != nil {
		return err
	}
	if pid != conn.PgConn().PID() {
		return errPooler
	}
	var version int
	if err := conn.QueryRow(ctx, "SELECT schema_version FROM orbit.settings").Scan(&version); err != nil {
		return fmt.Errorf("%w; apply the output of --print-schema, and grant the relay its rights", err)
	}
	if version != schemaVersion {
		return fmt.Errorf("the schema orbit has version %d, but this relay needs %d", version, schemaVersion)
	}
	// A relay that cannot mark would keep the lock from others, and send the same requests again and again.
	if _, err := conn.Exec(ctx, markQuery, nil, nil, nil, nil); err != nil {
		return fmt.Errorf("%w; the relay needs SELECT and UPDATE on orbit.outbox, on the primary", err)
	}
	_, err := conn.Exec(ctx, "SET idle_session_timeout = '"+sessionTimeout+"'")
	return err
}

func tryLock(ctx context.Context, conn *pgx.Conn) (isLeader bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if err := conn.QueryRow(ctx, "SELECT pg_try_advisory_lock($1)", int64(lockID)).Scan(&isLeader); err != nil {
		return false, err
	}
	if isLeader {
		_, err = conn.Exec(ctx, "LISTEN orbit_outbox")
	}
	return isLeader, err
}

// lead dispatches until ctx is done or a connection fails.
func (r *relay) lead(ctx context.Context, conn *pgx.Conn) error {
	ctx, stop := context.WithCancelCause(ctx)
	wake := make(chan struct{}, 1)
	listened := make(chan struct{})
	go func() {
		defer close(listened)
		stop(listen(ctx, conn, wake))
	}()
	stop(newDispatcher(r).run(ctx, wake))
	<-listened
	return context.Cause(ctx)
}

// listen turns notifications into wake-ups, and keeps the session alive.
func listen(ctx context.Context, conn *pgx.Conn, wake chan<- struct{}) error {
	for {
		window, cancel := context.WithTimeout(ctx, checkInterval)
		var err error
		for err == nil {
			_, err = conn.WaitForNotification(window)
			if err == nil && len(wake) == 0 {
				wake <- struct{}{}
			}
		}
		isTimeout := window.Err() != nil
		cancel()
		if !isTimeout || ctx.Err() != nil {
			return err
		}
		ping, cancel := context.WithTimeout(ctx, queryTimeout)
		err = conn.Ping(ping)
		cancel()
		if err != nil {
			return err
		}
	}
}
