// Base path, assets, the page, configuration, graphite, HTTPS, start-up.

import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { type IncomingMessage, request } from 'node:http'
import { once } from 'node:events'
import path from 'node:path'
import { suite, test, type TestContext } from 'node:test'
import { gunzipSync, inflateRawSync } from 'node:zlib'

import { findFreePort } from '@tsq/testing'

import { Nsqadmin, type NsqadminOptions } from '../src/index.ts'
import { normalBasePath } from '../src/startup.ts'
import { NOBODY, startServer, tempFolder, TestAdmin } from './support/admin.ts'

/** These tests need no cluster. */
const NO_CLUSTER = { lookupdHttpAddresses: [NOBODY] }

void suite('the base path', () => {
  void test('is normalized', () => {
    for (const [given, normal] of [
      ['', ''],
      ['/', ''],
      ['adm/', '/adm'],
      ['/adm', '/adm'],
      ['/a/b/', '/a/b'],
    ] as const) {
      assert.equal(normalBasePath(given), normal)
    }
  })

  void test('prefixes every route, and nothing is served outside it', async (t) => {
    const folder = tempFolder(t)
    await writeFile(path.join(folder, 'x.js'), 'let x')
    const admin = await TestAdmin.start(t, {
      ...NO_CLUSTER,
      basePath: 'adm/',
      devStaticDir: folder,
    })
    assert.equal((await admin.request('GET /adm/ping')).text, 'OK')
    const page = await admin.request('GET /adm')
    assert.match(page.text, /var BASE_PATH = "\/adm";/)
    assert.ok(!page.text.includes('__BASE_PATH__'))
    for (const target of [
      '/adm/topics/t',
      '/adm/topics/t/c',
      '/adm/nodes',
      '/adm/lookup',
      '/adm/counter',
    ]) {
      assert.equal((await admin.request(`GET ${target}`)).status, 200, target)
    }
    assert.equal((await admin.request('GET /adm/static/x.js')).text, 'let x')
    assert.equal((await admin.request('GET /adm/api/session')).status, 200)
    const redirect = await admin.request('GET /adm/')
    assert.deepEqual([redirect.status, redirect.headers.get('location')], [301, '/adm'])
    for (const target of ['/', '/ping', '/api/session', '/static/x.js', '/admin']) {
      assert.equal((await admin.request(`GET ${target}`)).status, 404, target)
    }
  })

  void test('never causes a redirect to another host', async (t) => {
    const admin = await TestAdmin.start(t, NO_CLUSTER)
    for (const target of ['//evil.example/', '//evil.example/..', '/%2F%2Fevil.example/ping/']) {
      const { status, headers } = await admin.request(`GET ${target}`)
      const location = headers.get('location')
      assert.ok(
        status === 404 || (location !== null && /^\/(?!\/)/.test(location)),
        `${target} ${location}`,
      )
    }
  })
})

void suite('assets and the page', () => {
  void test('content types, and 404 for missing files', async (t) => {
    const folder = tempFolder(t)
    for (const name of [
      'a.js',
      'a.css',
      'a.png',
      'a.svg',
      'a.woff2',
      'a.js.map',
      'main-abcd1234.js',
    ]) {
      await writeFile(path.join(folder, name), '1')
    }
    const admin = await TestAdmin.start(t, { ...NO_CLUSTER, devStaticDir: folder })
    const type = async (name: string): Promise<string | null> =>
      (await admin.request(`GET /static/${name}`)).headers.get('content-type')
    assert.equal(await type('a.js'), 'text/javascript; charset=utf-8')
    assert.equal(await type('a.css'), 'text/css; charset=utf-8')
    assert.equal(await type('a.png'), 'image/png')
    assert.equal(await type('a.svg'), 'image/svg+xml')
    assert.equal(await type('a.js.map'), 'application/json')
    assert.equal(
      (await admin.request('GET /fonts/a.woff2')).headers.get('content-type'),
      'font/woff2',
    )
    const hashed = await admin.request('GET /static/main-abcd1234.js')
    assert.match(hashed.headers.get('cache-control') ?? '', /immutable/)
    for (const name of ['nope.js', '..%2F..%2Fetc%2Fpasswd', '%2e%2e%2f%2e%2e%2fetc%2fpasswd']) {
      const { status, text } = await admin.request(`GET /static/${name}`)
      assert.deepEqual([status, text], [404, 'NOT_FOUND'], name)
    }
  })

  void test('the page may run its own scripts and no others', async (t) => {
    const admin = await TestAdmin.start(t, NO_CLUSTER)
    const { headers, text } = await admin.request('GET /')
    const policy = headers.get('content-security-policy') ?? ''
    assert.match(policy, /default-src 'none'/)
    assert.match(policy, /script-src 'self' 'sha256-[\w+/]{43}='/)
    assert.ok(!policy.includes('unsafe'))
    assert.match(policy, /frame-ancestors 'none'/)
    assert.equal(headers.get('x-content-type-options'), 'nosniff')
    assert.equal(headers.get('content-type'), 'text/html')
    for (const name of [
      'USER_AGENT',
      'VERSION',
      'GRAPHITE_URL',
      'GRAPH_ENABLED',
      'STATSD_COUNTER_FORMAT',
      'STATSD_GAUGE_FORMAT',
      'STATSD_INTERVAL',
      'STATSD_PREFIX',
      'NSQLOOKUPD',
      'IS_ADMIN',
      'BASE_PATH',
    ]) {
      assert.match(text, new RegExp(`var ${name} = `), name)
    }
  })

  void test('no password is on the page', async (t) => {
    const graphiteUrl = 'http://ann:secret@graphite.example/g'
    const admin = await TestAdmin.start(t, { ...NO_CLUSTER, graphiteUrl })
    const { text } = await admin.request('GET /')
    assert.match(text, /var GRAPHITE_URL = "http:\/\/graphite\.example\/g";/)
    assert.ok(!text.includes('secret'))
  })

  void test('values in the page cannot inject markup', async (t) => {
    const evil = '</script><script>alert(1)</script>%s'
    const admin = await TestAdmin.start(t, { ...NO_CLUSTER, statsdPrefix: evil })
    assert.ok(!(await admin.request('GET /')).text.includes('<script>alert'))
  })

  void test('responses are compressed with the first accepted of gzip and deflate', async (t) => {
    const admin = await TestAdmin.start(t, NO_CLUSTER)
    const raw = async (accepted: string) => {
      const incoming = request(`${admin.url}/api/history`, {
        headers: { 'accept-encoding': accepted },
      })
      incoming.end()
      const [response] = (await once(incoming, 'response')) as [IncomingMessage]
      const chunks: Buffer[] = []
      for await (const chunk of response) chunks.push(chunk as Buffer)
      return { headers: response.headers, body: Buffer.concat(chunks) }
    }
    const plain = await raw('identity')
    assert.equal(plain.headers['vary'], 'Accept-Encoding')
    const gzip = await raw('br, gzip, deflate')
    assert.equal(gzip.headers['content-encoding'], 'gzip')
    assert.ok(gunzipSync(gzip.body).equals(plain.body))
    const deflate = await raw('deflate, gzip')
    assert.equal(deflate.headers['content-encoding'], 'deflate')
    assert.ok(inflateRawSync(deflate.body).equals(plain.body))
    assert.equal((await raw('gzip;q=0')).headers['content-encoding'], undefined)
  })
})

void suite('/config', () => {
  void test('shows every option by its key, and changes two', async (t) => {
    const admin = await TestAdmin.start(t, {
      ...NO_CLUSTER,
      graphiteUrl: 'http://me:secret@graphite:80/x',
    })
    const value = async (key: string): Promise<string> =>
      (await admin.request(`GET /config/${key}`)).text
    assert.equal(await value('nsqlookupd_http_addresses'), `["${NOBODY}"]`)
    assert.equal(await value('log_level'), '2')
    assert.equal(await value('http_client_request_timeout'), '20000000000')
    assert.equal(await value('acl_http_header'), 'X-Forwarded-User')
    assert.ok(!(await value('graphite_url')).includes('secret'))
    assert.equal((await admin.request('PUT /config/log_level', 'DEBUG')).text, '1')
    const other = `127.0.0.1:${await findFreePort()}`
    const addresses = `["${other}"]`
    assert.equal(
      (await admin.request('PUT /config/nsqlookupd_http_addresses', addresses)).text,
      addresses,
    )
    assert.match(String((await admin.outcome('GET /api/topics'))[1]), new RegExp(other))
  })

  void test('refuses invalid requests', async (t) => {
    const admin = await TestAdmin.start(t, NO_CLUSTER)
    const cases: [string, string | undefined, number, string][] = [
      ['GET /config/nope', undefined, 400, 'INVALID_OPTION'],
      ['GET /config/admin_user', undefined, 400, 'INVALID_OPTION'],
      ['PUT /config/base_path', '/x', 400, 'INVALID_OPTION'],
      ['PUT /config/log_level', '"debug"', 400, 'INVALID_VALUE'],
      ['PUT /config/log_level', '', 413, 'INVALID_VALUE'],
      ['PUT /config/log_level', 'x'.repeat(1024 * 1024 + 1), 413, 'INVALID_VALUE'],
      ['PUT /config/nsqlookupd_http_addresses', '[', 400, 'INVALID_VALUE'],
      ['PUT /config/nsqlookupd_http_addresses', '["nope"]', 400, 'INVALID_VALUE'],
      ['PUT /config/nsqlookupd_http_addresses', '[]', 400, 'INVALID_VALUE'],
    ]
    for (const [line, body, status, message] of cases) {
      assert.deepEqual(await admin.outcome(line, body), [status, message], line)
    }
    const other = await admin.request('POST /config/log_level', 'info')
    assert.deepEqual([other.status, other.headers.get('allow')], [405, 'GET, OPTIONS, PUT'])
  })

  void test('is restricted to the allowed addresses', async (t) => {
    const admin = await TestAdmin.start(t, { ...NO_CLUSTER, allowConfigFromCidr: '10.0.0.0/8' })
    const headers = { 'x-forwarded-for': '10.1.1.1' }
    for (const line of ['GET /config/log_level', 'PUT /config/log_level']) {
      const body = line.startsWith('PUT') ? 'info' : undefined
      assert.deepEqual(await admin.outcome(line, body, headers), [403, 'FORBIDDEN'])
    }
  })
})

void suite('graphite', () => {
  void test('is proxied to the configured server only, also below the base path', async (t) => {
    const { url, requests } = await graphite(t, '<script>')
    const options = { ...NO_CLUSTER, graphiteUrl: url, proxyGraphite: true, basePath: '/adm' }
    const admin = await TestAdmin.start(t, options)
    const response = await admin.request('GET /adm/render?target=a&x=//evil')
    assert.equal(response.status, 200)
    assert.equal(
      response.headers.get('content-type'),
      'application/octet-stream',
      'never as a page',
    )
    assert.deepEqual(requests, [
      `/render?target=a&x=//evil Basic ${Buffer.from('u:p').toString('base64')}`,
    ])
    assert.match(
      (await admin.request('GET /adm')).text,
      /GRAPHITE_URL = "";\nvar GRAPH_ENABLED = true/,
    )
    for (const target of ['/adm/render/../x', '/adm/render//evil', '/render']) {
      assert.notEqual((await admin.request(`GET ${target}`)).status, 200, target)
    }
    assert.equal(requests.length, 1)
  })

  void test('gives rates', async (t) => {
    const { url, requests } = await graphite(t, '[{"datapoints":[[240.0,1]]}]')
    const admin = await TestAdmin.start(t, { ...NO_CLUSTER, graphiteUrl: url })
    assert.deepEqual((await admin.request('GET /api/graphite?metric=rate&target=a.b')).json, {
      rate: '4.00',
    })
    assert.match(requests[0] ?? '', /^\/render\?from=-120sec&until=-60sec&format=json&target=a\.b /)
    assert.deepEqual(await admin.outcome('GET /api/graphite?target=a'), [400, 'INVALID_ARG_METRIC'])
    assert.deepEqual(await admin.outcome('GET /api/graphite?metric=rate'), [
      400,
      'INVALID_ARG_TARGET',
    ])
    assert.equal(
      (await admin.request('GET /render?target=a')).status,
      404,
      'the proxy is off by default',
    )
    const empty = await graphite(t, '[]')
    const other = await TestAdmin.start(t, { ...NO_CLUSTER, graphiteUrl: empty.url })
    const outcome = await other.outcome('GET /api/graphite?metric=rate&target=a')
    assert.deepEqual(outcome, [500, 'INTERNAL_ERROR'])
  })
})

void suite('starting', () => {
  const cases: [Partial<NsqadminOptions>, RegExp][] = [
    [{}, /^--nsqd-http-address or --lookupd-http-address required$/],
    [
      { ...NO_CLUSTER, nsqdHttpAddresses: ['a:1'] },
      /^use --nsqd-http-address or --lookupd-http-address not both$/,
    ],
    [
      { ...NO_CLUSTER, httpClientTlsCert: 'x' },
      /^--http-client-tls-key must be specified with --http-client-tls-cert$/,
    ],
    [
      { ...NO_CLUSTER, httpClientTlsKey: 'x' },
      /^--http-client-tls-cert must be specified with --http-client-tls-key$/,
    ],
    [
      { ...NO_CLUSTER, httpClientTlsCert: '/no', httpClientTlsKey: '/no' },
      /^failed to LoadX509KeyPair \/no, \/no - no such file/,
    ],
    [
      { ...NO_CLUSTER, httpClientTlsRootCaFile: '/no' },
      /^failed to read TLS root CA file \/no - no such file or directory$/,
    ],
    [
      { ...NO_CLUSTER, httpClientTlsRootCaFile: '/dev/null' },
      /^failed to AppendCertsFromPEM \/dev\/null$/,
    ],
    [{ lookupdHttpAddresses: ['nope'] }, /^failed to resolve --lookupd-http-address \(nope\) - /],
    [
      { ...NO_CLUSTER, allowConfigFromCidr: '1.2.3.4' },
      /^failed to parse --allow-config-from-cidr \(1\.2\.3\.4\) - invalid CIDR address: 1\.2\.3\.4$/,
    ],
    [
      { ...NO_CLUSTER, graphiteUrl: '::', proxyGraphite: true },
      /^failed to parse --graphite-url \(::\) - /,
    ],
    [
      { ...NO_CLUSTER, users: ['ann:admin:nope'] },
      /^--user number 1 \(ann\) has an invalid password hash; generate one with/,
    ],
    [{ ...NO_CLUSTER, auditLog: '/no/such/folder/audit.log' }, /^failed to open --audit-log - /],
    [{ ...NO_CLUSTER, httpAddress: '127.0.0.1:x' }, /^listen \(127\.0\.0\.1:x\) failed - /],
  ]
  for (const [options, expected] of cases) {
    void test(`is refused with a clear error: ${expected.source.slice(1, 60)}`, async () => {
      await assert.rejects(Nsqadmin.start({ httpAddress: '127.0.0.1:0', ...options }), (error) => {
        assert.match((error as Error).message, expected)
        return true
      })
    })
  }
})

async function graphite(
  t: TestContext,
  reply: string,
): Promise<{ url: string; requests: string[] }> {
  const requests: string[] = []
  const url = await startServer(t, (incoming, response) => {
    requests.push(`${incoming.url} ${incoming.headers.authorization ?? ''}`)
    response.writeHead(200, { 'Content-Type': 'text/html' }).end(reply)
  })
  return { url: `http://u:p@${new URL(url).host}/ignored`, requests }
}

void test('a name that does not resolve is logged, and nsqadmin starts', async (t) => {
  const admin = await TestAdmin.start(t, {
    lookupdHttpAddresses: ['no.such.host.invalid:1', NOBODY],
    httpClientRequestTimeoutMs: 1_000,
  })
  assert.match(
    admin.lines.join(''),
    /failed to resolve --lookupd-http-address \(no\.such\.host\.invalid:1\), will retry/,
  )
  assert.equal((await admin.request('GET /ready')).text, 'OK')
})
