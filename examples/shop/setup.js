// Creates the tables. Every deployment can run it.

import { close, db } from './shared.js'

await db.query(`CREATE TABLE IF NOT EXISTS orders (
  id serial PRIMARY KEY, customer text NOT NULL, cents int NOT NULL CHECK (cents > 0))`)
await db.query('CREATE TABLE IF NOT EXISTS exports (id text PRIMARY KEY, content text NOT NULL)')
await close()
console.log('ready')
