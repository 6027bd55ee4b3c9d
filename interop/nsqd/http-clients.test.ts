// What common HTTP clients send by default must take nsqd's fast path.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { commandMissing, findFreePort, NsqdProcess, TempFolder, until } from '@tsq/testing'

import { buildGoFile, buildPythonForFeeds } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const run = promisify(execFile)
const PATHS = ['/pub?topic=t', '/mpub?topic=t']

const PYTHON = `
import sys, requests
session = requests.Session()
for url in sys.argv[1:]:
    session.post(url, json={'a': 1}).raise_for_status()
`

const GO = `package main

import ("io"; "net/http"; "os"; "strings")

func main() {
	for _, url := range os.Args[1:] {
		response, err := http.Post(url, "text/plain", strings.NewReader("hello"))
		if err != nil { panic(err) }
		io.Copy(io.Discard, response.Body)
		response.Body.Close()
	}
}
`

function curl(urls: string[], ...flags: string[]) {
  return run('curl', ['-sSf', '--noproxy', '*', '-d', 'hello', ...flags, ...urls])
}

async function throughNginx(urls: string[], folder: TempFolder, directives: string) {
  const { host } = new URL(urls[0]!)
  const proxy = `127.0.0.1:${await findFreePort()}`
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  writeFileSync(
    folder.at('nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
    http {
      access_log off; ${temporary.map((name) => `${name}_temp_path ${name};`).join(' ')}
      upstream nsqd { server ${host}; keepalive 2; }
      server { listen ${proxy}; location / { proxy_pass http://nsqd; ${directives} } }
    }`,
  )
  const nginx = spawn('nginx', ['-p', folder.path + path.sep, '-c', 'nginx.conf', '-e', 'stderr'])
  const exited = once(nginx, 'exit')
  try {
    await until('nginx listens', () => existsSync(folder.at('nginx.pid')))
    await curl(urls.map((url) => url.replace(host, proxy)))
  } finally {
    nginx.kill()
    await exited
  }
}

const NGINX_MISSING = commandMissing('nginx', 'apt-get install nginx')
const KEEP_ALIVE = `proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $http_host;
  proxy_set_header X-Real-IP $remote_addr; proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
  proxy_set_header X-Forwarded-Proto $scheme;`

type Send = (urls: string[], folder: TempFolder) => Promise<unknown>

const CLIENTS: [name: string, skip: string | false, send: Send][] = [
  ['curl', commandMissing('curl', 'apt-get install curl'), (urls) => curl(urls, '-u', ':secret')],
  [
    "Go's net/http",
    commandMissing('go', 'https://go.dev/dl/'),
    async (urls, folder) => {
      writeFileSync(folder.at('main.go'), GO)
      return run(await buildGoFile(folder.at('main.go')), urls)
    },
  ],
  [
    "Node's fetch",
    false,
    async (urls) => {
      for (const url of urls) await (await fetch(url, { method: 'POST', body: 'hello' })).text()
    },
  ],
  ['nginx', NGINX_MISSING, (urls, folder) => throughNginx(urls, folder, '')],
  [
    'nginx with keep-alive',
    NGINX_MISSING,
    (urls, folder) => throughNginx(urls, folder, KEEP_ALIVE),
  ],
]

async function checkFastPath(send: Send): Promise<void> {
  using folder = new TempFolder('http-clients')
  await using nsqd = await NsqdProcess.start()
  const base = `http://${nsqd.httpAddress}`
  const urls = PATHS.map((target) => base + target)
  await send(urls, folder)
  const metrics = await (await fetch(`${base}/metrics`)).text()
  assert.match(metrics, /^nsqd_http_publish_requests_total\{parser="fast"\} 2$/m)
  assert.match(metrics, /^nsqd_topic_messages_total\{topic="t"\} 2$/m)
}

for (const [name, skip, send] of CLIENTS) {
  test(`${name} publishes on the fast path`, { skip }, () => checkFastPath(send))
}

test("Python's requests publishes on the fast path", async (t) => {
  // Stream's client depends on requests.
  const python = await prepareOrSkip(t, buildPythonForFeeds)
  if (python !== undefined) await checkFastPath((urls) => run(python, ['-c', PYTHON, ...urls]))
})
