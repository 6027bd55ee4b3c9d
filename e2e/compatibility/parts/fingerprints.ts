// HTTP recordings whose cookies are masked. Only their fingerprints say which request belongs to which session.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'

import { spawnTsq, THIS_CHECKOUT, tsq } from '../scenario.ts'

const FILES = ['sessions.tsqrec', 'sessions.har']
const USERS = ['ann', 'bob']
const SECRET = '5f0c9d27b1e84a63'

const cookieOf = (user: string): string => `session=${SECRET}${user}`

/** Each exchange has its own connection, from the same address. */
function exchange(
  index: number,
  target: string,
  request: string[][],
  response: string[][],
): object {
  const at = (ms: number): string => `${1_700_000_000 + index}${String(ms).padStart(3, '0')}000000`
  return {
    conn: index + 1,
    client: `192.0.2.7:${40_001 + index}`,
    server: '192.0.2.1:80',
    request: { method: 'GET', target, t: at(0), headers: [['Host', 'shop.example'], ...request] },
    response: { status: 200, reason: 'OK', t: at(5), headers: response },
  }
}

export function writeFingerprints(release: string, folder: string): void {
  const lines = [
    ...USERS.map((user, i) => exchange(i, `/login/${user}`, [], [['Set-Cookie', cookieOf(user)]])),
    ...USERS.map((user, i) => exchange(2 + i, `/cart/${user}`, [['Cookie', cookieOf(user)]], [])),
  ].map((one) => JSON.stringify(one))
  for (const file of FILES.map((name) => path.join(folder, name))) {
    tsq(release, ['recording', 'cut', '--protocol=http', `--output=${file}`, '-'], lines.join('\n'))
    assert.ok(!tsq(release, ['recording', 'cat', file]).includes(SECRET), 'the cookies are masked')
  }
}

export async function checkFingerprints(folder: string): Promise<void> {
  const carts: string[] = []
  const server = createServer(({ url = '', headers }, response) => {
    const [, page, user] = url.split('/')
    if (page === 'login') response.setHeader('Set-Cookie', `session=new-session-of-${user}`)
    else carts.push(`${user} ${headers.cookie}`)
    response.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  try {
    const to = `--to=http://127.0.0.1:${(server.address() as AddressInfo).port}`
    for (const file of FILES) {
      const args = ['replay', path.join(folder, file), to, '--correlate', '--speed=max']
      await using replay = spawnTsq(THIS_CHECKOUT, args)
      assert.equal((await replay.ended).code, 0, replay.output)
      const expected = USERS.map((user) => `${user} session=new-session-of-${user}`)
      assert.deepEqual(carts.splice(0).toSorted(), expected, file)
    }
  } finally {
    server.close()
  }
}
