// The check of host names, with real clients and a real browser. Each is told that the name below is 127.0.0.1.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'

import { HttpReply, HttpServer, silentLogger } from '@tsq/daemon'
import { commandMissing, TempFolder } from '@tsq/testing'

import { buildGoFile } from '../build.ts'
import { helpers } from '../nsqadmin/helpers.ts'
import { prepareOrSkip } from '../skip.ts'

const { browserMissing, launchBrowser } = await helpers()

const NAME = 'queue.test'

const NODE_LOOKUP = `
import dns from 'node:dns'
const { lookup } = dns
dns.lookup = (_, options, done) => lookup('127.0.0.1', options, done)
const url = process.argv[1]`

const PYTHON = `
import socket, sys, urllib.request
resolve = socket.getaddrinfo
socket.getaddrinfo = lambda _, *rest: resolve("127.0.0.1", *rest)
print(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1]).read().decode())`

const GO = `package main

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
)

func main() {
	dial := func(network, address string) (net.Conn, error) {
		return net.Dial(network, strings.Replace(address, "${NAME}", "127.0.0.1", 1))
	}
	response, err := (&http.Client{Transport: &http.Transport{Dial: dial}}).Get(os.Args[1])
	if err != nil {
		panic(err)
	}
	io.Copy(os.Stdout, response.Body)
}
`

/** Starts a server with each of the two parsers, and returns their ports. */
async function serve(t: TestContext, allowedHosts: string[] = []): Promise<number[]> {
  const page = new HttpReply({ headers: { 'Content-Type': 'text/html' } })
  const servers = [undefined, { writesDirectly: false }].map(async (fastPath) => {
    const server = await HttpServer.start({
      address: '127.0.0.1:0',
      routes: [
        { method: 'GET', path: '/peek', isCounted: true, handle: () => 'private' },
        { method: 'GET', path: '/page', handle: () => page },
      ],
      logger: silentLogger(),
      allowedHosts,
      fastPath,
    })
    t.after(() => server.close())
    return server.port
  })
  return Promise.all(servers)
}

/** @param argsFor the arguments with which the program prints the body at a URL */
async function assertServed(
  t: TestContext,
  program: string,
  argsFor: (url: string, port: number) => string[],
): Promise<void> {
  for (const port of await serve(t)) {
    const args = argsFor(`http://${NAME}:${port}/peek`, port)
    const env = { PATH: process.env['PATH'], HOME: process.env['HOME'] }
    const { stdout } = await promisify(execFile)(program, args, { env })
    assert.equal(stdout.trim(), 'private')
  }
}

for (const [client, code] of Object.entries({
  fetch: 'console.log(await (await fetch(url)).text())',
  'fetch with headers of its own': `
    const headers = { 'User-Agent': 'shop/1.0', 'Accept-Encoding': 'identity' }
    console.log(await (await fetch(url, { headers })).text())`,
  http: `(await import('node:http')).get(url, (response) => response.pipe(process.stdout))`,
})) {
  test(`Node's ${client} may use any name`, (t) =>
    assertServed(t, process.execPath, (url) => [
      '--input-type=module',
      `--eval=${NODE_LOOKUP};${code}`,
      url,
    ]))
}

test('curl may use any name', { skip: commandMissing('curl', 'apt-get install curl') }, (t) =>
  assertServed(t, 'curl', (url, port) => ['-qs', '--resolve', `${NAME}:${port}:127.0.0.1`, url]),
)

test(
  'Python may use any name',
  { skip: commandMissing('python3', 'apt-get install python3') },
  (t) => assertServed(t, 'python3', (url) => ['-c', PYTHON, url]),
)

test('Go may use any name', async (t) => {
  using folder = new TempFolder('known-hosts')
  writeFileSync(folder.at('known-hosts.go'), GO)
  const program = await prepareOrSkip(t, () => buildGoFile(folder.at('known-hosts.go')))
  if (program !== undefined) await assertServed(t, program, (url) => [url])
})

test('a browser may use only known names', { skip: browserMissing() }, async (t) => {
  await using browser = await launchBrowser([
    `--host-resolver-rules=MAP ${NAME} 127.0.0.1`,
    '--no-proxy-server',
  ])
  const cases = [
    [await serve(t), NAME, 403],
    [await serve(t), 'localhost', 200],
    [await serve(t, [NAME]), NAME, 200],
  ] as const
  // Chromium does not let a page replace User-Agent, but other browsers do. The headless shell has no language unless it is given one.
  for (const identity of [{}, { userAgent: 'node', locale: 'en-US' }]) {
    const page = await browser.newPage(identity)
    for (const [ports, name, expected] of cases) {
      for (const port of ports) {
        const label = `${name} ${JSON.stringify(identity)}`
        assert.equal((await page.goto(`http://${name}:${port}/page`))?.status(), expected, label)
        // The second request is as like one of Node's fetch as a page can make it.
        const statuses = await page.evaluate(`Promise.all([
          fetch('/peek'),
          fetch('/peek', { referrerPolicy: 'no-referrer', headers: { 'accept-language': '*' } }),
        ]).then((responses) => responses.map(({ status }) => status))`)
        assert.deepEqual(statuses, [expected, expected], label)
      }
    }
  }
})
