import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'

import { decodeLines, hashPassword, MAX_PASSWORD_BYTES } from '@tsq/daemon'
import { defineVerb, print } from '@tsq/daemon/command'

const MIN_LENGTH = 8
const MAX_INPUT_BYTES = 64 * 1024

/** The password is never an argument, because other users could see it. */
export const hashPasswordCommand = defineVerb({
  options: {},
  examples: ['< password.txt'],
  notes: [
    'It prompts for the password or reads one line from standard input. Use the hash as `password_hash` in the [users of nsqd](../../guides/run/security.md#users), or for nsqadmin as in `users = ["alice:admin:scrypt$..."]`.',
  ],
  async run() {
    const password = await readPassword()
    if (password.length < MIN_LENGTH)
      throw new Error(`the password must have at least ${MIN_LENGTH} characters`)
    if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES)
      throw new Error('the password is too long')
    print(await hashPassword(password))
  },
})

/** Reads one line of standard input, without showing it on a terminal. */
async function readPassword(): Promise<string> {
  const pieces: Buffer[] = []
  const decoded = (): string => decodeLines(Buffer.concat(pieces), 'standard input')
  if (process.stdin.isTTY) {
    process.stdin.on('data', (piece: Buffer) => pieces.push(piece))
    const line = await prompt()
    // The prompt replaces what it cannot decode, so the typed bytes are checked.
    decoded()
    return line
  }
  let bytes = 0
  for await (const piece of process.stdin as AsyncIterable<Buffer>) {
    if ((bytes += piece.length) > MAX_INPUT_BYTES) throw new Error('the password is too long')
    pieces.push(piece)
  }
  return decoded().split('\n', 1)[0]!
}

async function prompt(): Promise<string> {
  process.stderr.write('Password: ')
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input: process.stdin, output: nowhere, terminal: true })
  try {
    for await (const line of lines) return line
    return ''
  } finally {
    lines.close()
    process.stderr.write('\n')
  }
}
