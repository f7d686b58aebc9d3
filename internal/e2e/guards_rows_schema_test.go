package e2e

import (
	"errors"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

// A column that truncates or rounds tokens would admit stale holders, so the first update fails.
func TestLongGuardRowsTokenColumns(t *testing.T) {
	keeps := map[sqlguard.Dialect]map[string]bool{
		sqlguard.Postgres: {"bigint": true, "numeric": true, "double precision": true, "int": false, "real": false},
		sqlguard.MySQL:    {"bigint": true, "bigint unsigned": true, "decimal(20)": true, "double": true, "varchar(20)": true, "int": false, "int unsigned": false, "float": false},
		sqlguard.SQLite:   {"bigint": true, "int": true, "real": true, "text": true, "": true},
	}
	for _, b := range sqlBackends {
		t.Run(b.name, func(t *testing.T) {
			dsn := b.dsn(t)
			if b.dialect == sqlguard.MySQL {
				dsn += "&sql_mode=%27%27" // clamps out-of-range values instead of failing
			}
			s := b.open(t, dsn)
			for kind, keeps := range keeps[b.dialect] {
				s.exec(t, `DROP TABLE IF EXISTS account_balances`)
				s.exec(t, `CREATE TABLE account_balances (id bigint PRIMARY KEY, balance bigint NOT NULL, last_fencing_token `+kind+`)`)
				s.exec(t, `INSERT INTO account_balances (id, balance) VALUES (1, 100)`)
				rows, err := sqlguard.NewRows(b.dialect, sqlguard.Columns{Table: "account_balances", Key: "id"})
				must(t, err)
				old, newer := fence("accounts/1", 1764590000123, "a"), fence("accounts/1", 1764590000124, "b") // as Redis grants them
				err = rows.Update(t.Context(), s.db, old, 1, s.addClause(), 1)
				if !keeps {
					if err == nil || errors.Is(err, piton.ErrUnknown) {
						t.Errorf("%s: %v; want a definite error", kind, err)
					}
					continue
				}
				must(t, err, rows.Update(t.Context(), s.db, old, 1, s.addClause(), 1), rows.Update(t.Context(), s.db, newer, 1, s.addClause(), 1))
				var stale *piton.StaleError
				if err := rows.Update(t.Context(), s.db, old, 1, s.addClause(), 1); !errors.As(err, &stale) || stale.Mark.Token != newer.Token {
					t.Errorf("%s: %v; want a StaleError", kind, err)
				}
				if b := s.balance(t, "account_balances"); b != 103 {
					t.Errorf("%s: balance %d; want 103", kind, b)
				}
			}
		})
	}
}

func TestLongGuardRowsOfViewsAndPartitions(t *testing.T) {
	const table = `CREATE TABLE kept (id bigint PRIMARY KEY, balance bigint NOT NULL, last_fencing_token bigint)`
	const view = `CREATE VIEW account_balances AS SELECT id, balance, last_fencing_token FROM kept`
	kinds := map[sqlguard.Dialect]map[string]string{
		sqlguard.Postgres: {
			"a view":                    table + ";" + view,
			"a view with a trigger":     table + ";" + view + `; CREATE FUNCTION store() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN IF TG_OP = ''INSERT'' THEN INSERT INTO kept VALUES (NEW.*); ELSE UPDATE kept SET balance = NEW.balance, last_fencing_token = NEW.last_fencing_token WHERE id = NEW.id; END IF; RETURN NEW; END'; CREATE TRIGGER store INSTEAD OF INSERT OR UPDATE ON account_balances FOR EACH ROW EXECUTE PROCEDURE store()`,
			"partitions":                `CREATE TABLE account_balances (id bigint PRIMARY KEY, balance bigint NOT NULL, last_fencing_token bigint) PARTITION BY HASH (id); CREATE TABLE part PARTITION OF account_balances FOR VALUES WITH (MODULUS 1, REMAINDER 0)`,
			"redundant updates dropped": strings.Replace(table, "kept", "account_balances", 1) + `; CREATE TRIGGER z BEFORE UPDATE ON account_balances FOR EACH ROW EXECUTE PROCEDURE suppress_redundant_updates_trigger()`,
		},
		sqlguard.MySQL: {
			"a view":     table + ";" + view,
			"partitions": strings.Replace(table, "kept", "account_balances", 1) + ` PARTITION BY HASH (id) PARTITIONS 3`,
		},
		sqlguard.SQLite: {
			"a view with a trigger": table + ";" + view + `; CREATE TRIGGER i INSTEAD OF INSERT ON account_balances BEGIN INSERT INTO kept (id, balance) VALUES (NEW.id, NEW.balance)|END; CREATE TRIGGER u INSTEAD OF UPDATE ON account_balances BEGIN UPDATE kept SET balance = NEW.balance, last_fencing_token = NEW.last_fencing_token WHERE id = NEW.id|END`,
		},
	}
	for _, b := range sqlBackends {
		for kind, made := range kinds[b.dialect] {
			t.Run(b.name+", "+kind, func(t *testing.T) {
				s := b.open(t, b.dsn(t))
				if b.dialect == sqlguard.Postgres {
					s.exec(t, made)
				} else {
					for _, statement := range strings.Split(made, ";") {
						s.exec(t, strings.ReplaceAll(statement, "|", "; "))
					}
				}
				s.exec(t, `INSERT INTO account_balances (id, balance) VALUES (1, 100)`)
				rows, err := sqlguard.NewRows(b.dialect, sqlguard.Columns{Table: "account_balances", Key: "id"})
				must(t, err)
				f := fence("accounts/1", 101, "a")
				for range 2 {
					must(t, rows.Update(t.Context(), s.db, f, 1, s.addClause(), 1), rows.Update(t.Context(), s.db, f, 1, ""), s.add(t.Context(), rows, f, 1, 0))
				}
				if err := rows.Update(t.Context(), s.db, fence("accounts/1", 100, "b"), 1, s.addClause(), 1); !errors.Is(err, piton.ErrStale) {
					t.Errorf("an older fence: %v; want ErrStale", err)
				}
				if err := rows.Update(t.Context(), s.db, f, 2, ""); !errors.Is(err, sqlguard.ErrNoRow) {
					t.Errorf("a missing row: %v; want ErrNoRow", err)
				}
				if b := s.balance(t, "account_balances"); b != 102 {
					t.Errorf("balance %d; want 102", b)
				}
			})
		}
	}
}

// MariaDB's Oracle mode forbids assigning a column twice in one statement.
func TestLongGuardRowsOracleMode(t *testing.T) {
	for _, b := range sqlBackends {
		if b.dialect != sqlguard.MySQL || isMySQL {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			s := b.open(t, b.dsn(t)+"&sql_mode=%27ORACLE%27")
			s.exec(t, `CREATE TABLE account_balances (id bigint PRIMARY KEY, balance bigint NOT NULL, last_fencing_token bigint)`)
			s.exec(t, `INSERT INTO account_balances (id, balance) VALUES (1, 100)`)
			rows, err := sqlguard.NewRows(b.dialect, sqlguard.Columns{Table: "account_balances", Key: "id"})
			must(t, err)
			f := fence("accounts/1", 101, "a")
			must(t, rows.Update(t.Context(), s.db, f, 1, s.addClause(), 1), rows.Update(t.Context(), s.db, f, 1, ""), s.add(t.Context(), rows, f, 1, 1))
			if err := rows.Update(t.Context(), s.db, fence("accounts/1", 100, "b"), 1, s.addClause(), 1); !errors.Is(err, piton.ErrStale) {
				t.Errorf("an older fence: %v; want ErrStale", err)
			}
			if b := s.balance(t, "account_balances"); b != 102 {
				t.Errorf("balance %d; want 102", b)
			}
		})
	}
}
