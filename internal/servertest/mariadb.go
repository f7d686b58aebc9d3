package servertest

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// MariaDB is a running MariaDB server, or MySQL if PITON_MYSQLD is set. Its superuser is root,
// without a password.
type MariaDB struct {
	*Server
	client string
}

var sharedMariaDB shared[*MariaDB]

// StartMariaDB starts a server for this test. args override the default flags.
func StartMariaDB(tb TB, args ...string) *MariaDB {
	tb.Helper()
	server, err := startMariaDB(args...)
	return own(tb, server, err)
}

// SharedMariaDB returns the MariaDB server that all tests of the binary share.
func SharedMariaDB(tb TB) *MariaDB {
	tb.Helper()
	return sharedMariaDB.get(tb, func() (*MariaDB, error) { return startMariaDB() })
}

// URL is mysql://root@127.0.0.1:PORT/mysql.
func (m *MariaDB) URL() string { return m.url("mysql") }

// DSN is root@tcp(127.0.0.1:PORT)/ for go-sql-driver/mysql, without a database.
func (m *MariaDB) DSN() string { return m.dsn("") }

// NewDatabase creates a database for the test. On the shared server it is
// dropped when the test ends, so finish open transactions first.
func (m *MariaDB) NewDatabase(tb TB) *Database {
	tb.Helper()
	name := newName()
	admin := func(statement string) (string, error) { return m.query("mysql", statement) }
	createDatabase(tb, m.Server, admin, "CREATE DATABASE "+name, "SET lock_wait_timeout = 10; DROP DATABASE "+name)
	return &Database{
		Name: name, url: m.url(name), dsn: m.dsn(name),
		query: func(statements string) (string, error) { return m.query(name, statements) },
		dump:  func(file string) error { return m.dump(name, file) },
		load:  func(file string) error { return m.load(name, file) },
	}
}

func (m *MariaDB) dsn(database string) string { return "root@tcp(" + m.Addr() + ")/" + database }

func (m *MariaDB) url(database string) string {
	return (&url.URL{Scheme: "mysql", User: url.User("root"), Host: m.Addr(), Path: database}).String()
}

func (m *MariaDB) query(database, statements string) (string, error) {
	return runTool(nil, "/", m.client, "--no-defaults", "--protocol=tcp", "--host=127.0.0.1",
		"--port="+strconv.Itoa(m.port), "--user=root", "--skip-column-names", "--batch",
		"--execute="+statements, database)
}

// asRoot returns the flag that lets MariaDB run as root. Switching to another user instead
// would clear the parent-death signal.
func asRoot() []string {
	if os.Geteuid() == 0 {
		return []string{"--user=root"}
	}
	return nil
}

// flavor holds the differences between MariaDB and MySQL.
type flavor struct {
	kind, binary string
	make         func(data string) (program string, args []string) // initializes a data directory
	args         []string
}

// installed returns the MySQL named by PITON_MYSQLD, or else MariaDB.
func installed() (f flavor, err error) {
	if path := os.Getenv("PITON_MYSQLD"); path != "" {
		return flavor{
			kind: "mysqld", binary: path,
			make: func(data string) (string, []string) {
				return path, append([]string{"--no-defaults", "--initialize-insecure", "--datadir=" + data, "--innodb-redo-log-capacity=32M"}, asRoot()...)
			},
			args: []string{"--mysqlx=OFF", "--secure-file-priv=NULL", "--innodb-redo-log-capacity=32M"},
		}, nil
	}
	f = flavor{kind: "mariadbd", args: []string{"--innodb-log-file-size=8M", "--performance-schema=OFF"}}
	if f.binary, err = find("mariadbd", "mariadb-server"); err != nil {
		return f, err
	}
	install, err := find("mariadb-install-db", "mariadb-server")
	f.make = func(data string) (string, []string) {
		return install, append([]string{
			"--no-defaults", "--datadir=" + data, "--auth-root-authentication-method=normal",
			"--skip-test-db", "--innodb-log-file-size=8M",
		}, asRoot()...)
	}
	return f, err
}

func startMariaDB(args ...string) (*MariaDB, error) {
	f, err := installed()
	if err != nil {
		return nil, err
	}
	client, err := find("mariadb", "mariadb-client")
	if err != nil {
		return nil, err
	}
	dir, err := prepare(f.kind, f.binary, nil, f.make)
	if err != nil {
		return nil, err
	}
	// Over TCP the superuser connects from 127.0.0.1, not from localhost.
	init := filepath.Join(dir, "init.sql")
	err = os.WriteFile(init, []byte("CREATE USER IF NOT EXISTS root@'127.0.0.1';\n"+
		"GRANT ALL ON *.* TO root@'127.0.0.1' WITH GRANT OPTION;\n"), 0o600)
	if err != nil {
		return nil, err
	}
	server := &Server{
		kind: f.kind, binary: f.binary, dir: dir, probe: probeMariaDB, stopSignal: syscall.SIGTERM,
		args: func(port int) []string {
			fixed := append([]string{
				"--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--init-file=" + init,
				"--port=" + strconv.Itoa(port), "--bind-address=127.0.0.1", "--skip-name-resolve",
				"--socket=socket", "--pid-file=pid", // relative, because socket paths are limited in length
				"--tmpdir=" + dir, // private, because a starting server cleans its tmpdir
				"--innodb-flush-method=nosync", "--innodb-flush-log-at-trx-commit=2",
				"--innodb-buffer-pool-size=32M", "--skip-log-bin",
			}, asRoot()...)
			return slices.Concat(fixed, f.args, args)
		},
	}
	if err := server.start(freePort); err != nil {
		return nil, err
	}
	return &MariaDB{server, client}, nil
}

// probeMariaDB waits for the greeting, which comes when the init file is done.
func probeMariaDB(conn net.Conn) error {
	const version = 10 // of the protocol; an error would be 0xff
	head := make([]byte, 5)
	if _, err := io.ReadFull(conn, head); err != nil {
		return err
	}
	if head[4] != version {
		return fmt.Errorf("greeting begins with %#x; want protocol version %#x", head[4], version)
	}
	return nil
}
