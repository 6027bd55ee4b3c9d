import { FALLBACK_ID_END, MAX_NAME_BYTES } from '@tsq/protocol'

import { quoted } from '../names.ts'

/** A random UUID of the form that nsqd ranks below an id in the body. */
export const FALLBACK_ID_SQL = `overlay(overlay(gen_random_uuid()::text placing '8' from 15) placing '${FALLBACK_ID_END}' from 29)`

/** The columns that make up a message, in both tables. */
export const MESSAGE_COLUMNS = 'id, topic, key, body, body_bytes, headers, deliver_at'
export const BODY_SIZE = 'coalesce(octet_length(body), octet_length(body_bytes))'

/**
 * Creates the outbox, its schema and the table of failed rows, unless they exist. The constraints make most unpublishable messages
 * fail in the writer's transaction, and their names are the error that the writer sees. These tables are a stored
 * format: later versions must read them.
 */
export function schemaSql(table: string): string {
  return `${namespaceSql(table)}CREATE TABLE IF NOT EXISTS ${quoted(table)} (
  seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  id text NOT NULL DEFAULT ${FALLBACK_ID_SQL},
  topic text NOT NULL,
  key text,
  body text,
  body_bytes bytea,
  headers json,
  deliver_at timestamptz,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  CONSTRAINT topic_is_a_valid_name
    CHECK (topic ~ '^[.a-zA-Z0-9_-]+(#ephemeral)?$' AND length(topic) <= ${MAX_NAME_BYTES}),
  CONSTRAINT id_has_1_to_256_bytes CHECK (octet_length(id) BETWEEN 1 AND 256),
  CONSTRAINT key_has_1_to_256_bytes CHECK (octet_length(key) BETWEEN 1 AND 256),
  CONSTRAINT either_body_or_body_bytes_is_set CHECK ((body IS NULL) <> (body_bytes IS NULL)),
  CONSTRAINT body_is_not_empty CHECK (coalesce(octet_length(body), octet_length(body_bytes)) > 0),
  CONSTRAINT headers_are_an_object CHECK (json_typeof(headers) = 'object'),
  CONSTRAINT key_id_and_delay_are_columns_not_headers
    CHECK (NOT headers::jsonb ?| ARRAY['##key', '##id', '##defer'])
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

CREATE TABLE IF NOT EXISTS ${quoted(`${table}_failed`)} (
  seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  id text NOT NULL,
  topic text NOT NULL,
  key text,
  body text,
  body_bytes bytea,
  headers json,
  deliver_at timestamptz,
  failed_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  reason text NOT NULL
);`
}

/** `CREATE SCHEMA IF NOT EXISTS` would need the privilege to create one even if it exists. */
function namespaceSql(table: string): string {
  if (!table.includes('.')) return ''
  const schema = quoted(table.split('.')[0]!)
  return `DO $$ BEGIN IF to_regnamespace('${schema}') IS NULL THEN CREATE SCHEMA ${schema}; END IF; END $$;\n\n`
}
