import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'

import { hashPassword, MAX_PASSWORD_BYTES } from '@tsq/daemon'
import { defineVerb, print } from '@tsq/daemon/command'

const MIN_LENGTH = 8

/** The password is never an argument, because other users could see it. */
export const hashPasswordCommand = defineVerb({
  options: {},
  examples: ['< password.txt'],
  notes: [
    'It prompts for the password or reads one line from standard input. Use the hash as `password_hash` in the [users of nsqd](../../guides/run/security.md#users), or for nsqadmin as in `users = ["alice:admin:scrypt$..."]`.',
  ],
  async run() {
    const password = await readPassword()
    if (password.includes('\0')) throw new Error('the input is UTF-16; save it as UTF-8')
    if (password.length < MIN_LENGTH)
      throw new Error(`the password must have at least ${MIN_LENGTH} characters`)
    if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES)
      throw new Error('the password is too long')
    print(await hashPassword(password))
  },
})

/** Reads one line of standard input, without showing it on a terminal. */
async function readPassword(): Promise<string> {
  const isTyped = process.stdin.isTTY
  if (isTyped) process.stderr.write('Password: ')
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input: process.stdin, output: nowhere, terminal: isTyped })
  try {
    // Windows editors begin a file with a byte order mark, which `--nsqd-secret-file` drops too.
    for await (const line of lines) return line.replace(/^\ufeff/, '')
    return ''
  } finally {
    lines.close()
    if (isTyped) process.stderr.write('\n')
  }
}
