// Four HTTP clients that use the shop, one after another.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { promisify } from 'node:util'

import { seededBytes, type TempFolder } from '@tsq/testing'

import { buildGoFile } from '../../build.ts'

const run = promisify(execFile)

export const CHROMIUM = process.env['CHROMIUM_PATH'] ?? 'chromium'

/** A chunked upload, and compressed responses on a connection that is kept alive. */
const GO = `package main

import ("io"; "net/http"; "os"; "strings")

func send(method, path, body string, isChunked bool) {
	request, _ := http.NewRequest(method, os.Args[1]+path, strings.NewReader(body))
	if isChunked { request.ContentLength = -1 }
	response, err := http.DefaultClient.Do(request)
	if err != nil { panic(err) }
	io.Copy(io.Discard, response.Body)
	response.Body.Close()
}

func main() {
	for i := 0; i < 20; i++ { send("POST", "/orders", \`{"item":"gopher","count":2}\`, i%2 == 0) }
	send("PUT", "/files/report", strings.Repeat(os.Args[2], 9000), true)
	send("DELETE", "/orders/2", "", false)
	send("GET", "/orders", "", false)
}
`

/** A new connection for each request. */
const PYTHON = `
import sys, urllib.request as http, urllib.error
opener = http.build_opener(http.ProxyHandler({}))
def send(method, path, body=None):
    try: opener.open(http.Request(sys.argv[1] + path, body, method=method)).read()
    except urllib.error.HTTPError as error: error.read()
for count in range(1, 11):
    send('PATCH', '/orders/3', b'{"count":%d}' % count)
    send('GET', '/orders/3')
send('DELETE', '/orders/2')
send('GET', '/orders?last=%C3%A9')
`

/** @param line is repeated in the chunked upload. The default looks like its last chunk. */
export async function useShop(
  url: string,
  folder: TempFolder,
  line = 'line\r\n0\r\n\r\n',
): Promise<void> {
  const curl = (...words: string[]): Promise<unknown> =>
    run('curl', ['-sS', '--noproxy', '*', '-o', folder.at('out'), ...words])
  writeFileSync(folder.at('upload'), seededBytes(200_000))
  await curl('-u', 'ann:secret', '-d', '{"item":"tea","count":4}', `${url}/orders`)
  await curl('-H', 'Expect: 100-continue', '-T', folder.at('upload'), `${url}/files/upload`)
  await curl('--head', `${url}/orders/1`)
  await curl('--http1.0', `${url}/orders/1`)
  const { stdout } = await run(CHROMIUM, [
    '--headless',
    '--no-sandbox',
    '--disable-gpu',
    '--no-proxy-server',
    '--disable-background-networking',
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    `--user-data-dir=${folder.at('profile')}`,
    '--virtual-time-budget=10000',
    '--dump-dom',
    url,
  ])
  assert.match(stdout, /ordered 2/)
  writeFileSync(folder.at('main.go'), GO)
  await run(await buildGoFile(folder.at('main.go')), [url, line])
  await run('python3', ['-c', PYTHON, url])
}
