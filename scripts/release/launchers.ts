// The files that start the commands. They are CommonJS, so that they run before Node's thread pool
// starts, which loading an ES module does. docs/dev/packaging.md#the-thread-pool says why that matters.

import { mkdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'

/** The commands that can run a broker. */
const BROKERS = ['nsqd', 'tsq']
const THREADS = 64

/**
 * Writes a launcher for each command into a folder. It must load in Node 12, in order to get as far
 * as the check of Node's version.
 *
 * @param load the code that imports a command.
 */
export function writeLaunchers(
  folder: string,
  commands: readonly string[],
  load: (command: string) => string,
): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(path.join(folder, 'package.json'), '{ "type": "commonjs" }\n')
  for (const command of commands) {
    const pool = BROKERS.includes(command)
      ? [`if (!process.env.UV_THREADPOOL_SIZE) process.env.UV_THREADPOOL_SIZE = '${THREADS}'`]
      : []
    const lines = ['#!/usr/bin/env node', ...pool, load(command), '']
    writeFileSync(path.join(folder, `${command}.js`), lines.join('\n'), { mode: 0o755 })
  }
}
