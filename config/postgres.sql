-- SPDX-License-Identifier: Apache-2.0
-- The tables in which Hardtack keeps entities and its store.  A node creates them itself if its role may do so.
-- Otherwise let the owner of the schema run this file, with the name of the nodes' role:
--
--   psql --dbname=shop --set=role=shop --file=postgres.sql
--
-- The file can be run again, and while nodes use the tables.  See docs/postgres.md.
\set ON_ERROR_STOP on

CREATE TABLE IF NOT EXISTS hardtack_shard (
  type text, shard int, epoch text NOT NULL, token bigint NOT NULL,
  PRIMARY KEY (type, shard));

-- CREATE INDEX would wait for the running writes even if the index exists.
DO $$ BEGIN
  IF to_regclass('hardtack_entity') IS NULL THEN
    CREATE TABLE hardtack_entity (
      type text COLLATE "C", id text COLLATE "C", shard int NOT NULL,
      number bigint NOT NULL, data bytea NOT NULL, due bigint NOT NULL,
      PRIMARY KEY (id, type));
    CREATE INDEX hardtack_entity_due ON hardtack_entity (type, shard, due) WHERE due > 0;
  END IF;
END $$;

CREATE TABLE IF NOT EXISTS hardtack_piece (
  type text COLLATE "C", id text COLLATE "C", piece bigint,
  data bytea NOT NULL, PRIMARY KEY (id, type, piece),
  FOREIGN KEY (id, type) REFERENCES hardtack_entity ON DELETE CASCADE);

-- The next two are for `json = yes`.  A copy has the number and the last piece of its record.
CREATE TABLE IF NOT EXISTS hardtack_state (
  type text COLLATE "C", id text COLLATE "C", number bigint NOT NULL,
  piece bigint NOT NULL, state jsonb, PRIMARY KEY (type, id));

-- An empty state needs no copy.  A record with any other state begins with the byte 0a.
CREATE OR REPLACE VIEW hardtack_stale AS
  SELECT type, id, CASE WHEN s.number IS NULL THEN 'missing'
      WHEN (s.number, s.piece) IS DISTINCT FROM (e.number, e.piece) THEN 'stale'
      ELSE 'null' END AS reason
  FROM (SELECT type, id, number, data, coalesce((SELECT max(piece) FROM hardtack_piece
      WHERE id = r.id AND type = r.type), 0) AS piece FROM hardtack_entity r) e
    FULL JOIN hardtack_state s USING (type, id)
  WHERE CASE WHEN s.number IS NULL THEN e.piece > 0 OR substring(e.data FOR 1) = decode('0a', 'hex')
    ELSE s.state IS NULL OR (s.number, s.piece) IS DISTINCT FROM (e.number, e.piece) END;

-- The next three are for `postgres` in [kv]; see docs/postgres-alone.md.  The first node adds their rows.
-- The head's only row numbers the entries.  It has the store's time, the wall time of the last entry, and
-- a text that changes when the server is restarted or the table is restored.
CREATE TABLE IF NOT EXISTS hardtack_head (
  one bool PRIMARY KEY DEFAULT true CHECK (one), format int NOT NULL,
  identity bigint NOT NULL, created timestamptz NOT NULL,
  cluster text, store text, n bigint NOT NULL, time_us bigint NOT NULL,
  jump_ms bigint NOT NULL, wall timestamptz NOT NULL,
  generation text NOT NULL) WITH (fillfactor = 10);

-- If jump_ms is not 0, the store's revisions jump to a value that is computed from that wall time.
CREATE TABLE IF NOT EXISTS hardtack_log (
  n bigint PRIMARY KEY, id bigint NOT NULL, time_ms bigint NOT NULL,
  jump_ms bigint NOT NULL, entry bytea NOT NULL);

-- The only row has the state after the entry n.  The log begins with the entry `first`.
CREATE TABLE IF NOT EXISTS hardtack_snapshot (
  one bool PRIMARY KEY DEFAULT true CHECK (one), n bigint NOT NULL,
  id bigint NOT NULL, first bigint NOT NULL, state bytea NOT NULL);
-- Compressing a large state would take seconds, in which the node that writes it renews no lease.
ALTER TABLE hardtack_snapshot ALTER state SET STORAGE EXTERNAL;

\if :{?role}
GRANT SELECT, INSERT, UPDATE ON hardtack_head, hardtack_snapshot TO :"role";
GRANT SELECT, INSERT, DELETE ON hardtack_log TO :"role";
GRANT SELECT, INSERT, UPDATE ON hardtack_shard, hardtack_entity TO :"role";
GRANT SELECT, INSERT, UPDATE, DELETE ON hardtack_piece, hardtack_state TO :"role";
GRANT SELECT ON hardtack_stale TO :"role";
\endif
