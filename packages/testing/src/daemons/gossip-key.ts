import { writeFileSync } from 'node:fs'

import { TempFolder } from '../temp-folder.ts'

let file: string | undefined

/** A file for `--gossip-key-file`, always with the same key. It is removed when the process exits. */
export function gossipKeyFile(): string {
  if (file !== undefined) return file
  const folder = new TempFolder('gossip-key')
  process.once('exit', () => folder[Symbol.dispose]())
  file = folder.at('gossip.key')
  writeFileSync(file, Buffer.alloc(32, 7).toString('base64'), { mode: 0o600 })
  return file
}
