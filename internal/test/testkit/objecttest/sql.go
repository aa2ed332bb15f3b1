package objecttest

import (
	"database/sql"
	"errors"
	"testing"
)

// SQL implements Under for a server with the MySQL protocol. All but Damage also work in SQLite.
type SQL struct{ DB *sql.DB }

func (s SQL) Write(t testing.TB, key string, data []byte) {
	t.Helper()
	s.exec(t, "REPLACE INTO data_table VALUES (?, ?)", key, append([]byte{}, data...))
}

func (s SQL) Remove(t testing.TB, key string) {
	t.Helper()
	s.exec(t, "DELETE FROM data_table WHERE `key` = ?", key)
}

func (s SQL) Read(t testing.TB, key string) []byte {
	t.Helper()
	var data []byte
	err := s.DB.QueryRow("SELECT data FROM data_table WHERE `key` = ?", key).Scan(&data)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func (s SQL) Damage(t testing.TB, key string) {
	t.Helper()
	s.exec(t, "UPDATE framedb_chunks SET data = CONCAT(LEFT(data, 999), CHAR((ASCII(SUBSTRING(data, 1000, 1)) + 1) % 256), SUBSTRING(data, 1001)) WHERE n = 3 AND version ="+
		" (SELECT version FROM framedb_objects WHERE k = ?)", []byte(key))
}

func (s SQL) DamageMetadata(t testing.TB, key string) {
	t.Helper()
	s.exec(t, "UPDATE framedb_objects SET meta = SUBSTR(meta, 1, 20) WHERE k = ?", []byte(key))
}

func (s SQL) Hidden(t testing.TB) int {
	t.Helper()
	var n, uploads int
	err := s.DB.QueryRow("SELECT COUNT(*), (SELECT COUNT(*) FROM framedb_uploads WHERE dead < 2) FROM framedb_chunks c"+
		" WHERE NOT EXISTS (SELECT 1 FROM framedb_objects o WHERE o.version = c.version)").Scan(&n, &uploads)
	if err != nil {
		t.Fatal(err)
	}
	return n + uploads
}

func (s SQL) exec(t testing.TB, query string, args ...any) {
	t.Helper()
	if _, err := s.DB.Exec(query, args...); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}
