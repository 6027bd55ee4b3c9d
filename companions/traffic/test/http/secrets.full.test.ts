// No false "masked": a secret is either gone, or the report names it.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'

import { Masking, type MaskingOptions } from '../../src/http/masking.ts'
import { exchangeLine } from '../../src/record/http/exchange-json.ts'
import { exchange } from '../replay/http/support.ts'

const typed = (type: string, body: string, ...headers: string[][]) => ({
  headers: [['Content-Type', type], ...headers],
  body,
})
const json = (value: unknown, ...headers: string[][]) =>
  typed('application/json', JSON.stringify(value), ...headers)
const binary = (bytes: Buffer, ...headers: string[][]) => ({
  headers,
  base64: bytes.toString('base64'),
})
const FORM = 'application/x-www-form-urlencoded'

function mask(options: Partial<MaskingOptions>, ...exchanges: ReturnType<typeof exchange>[]) {
  const defaults = { keepsCredentials: false, redactedHeaders: [], redacted: [] }
  const masking = new Masking({ ...defaults, ...options }, { isStored: true })
  const masked = exchanges.map((one) => masking.apply(one))
  return { masked, text: masked.map(exchangeLine).join('\n'), report: masking.report.join('\n') }
}

test('--redact takes the paths of --ignore, and names one that misses', () => {
  const login = exchange('POST /login', 0, { request: json({ users: [{ pin: 'SECRET' }] }) })
  for (const path of [
    '**.pin',
    '$.users[*].pin',
    'users[].pin',
    'users.pin',
    '$..pin',
    'users',
    'POST /login **.pin',
  ]) {
    const { text, report } = mask({ redacted: [path] }, login)
    assert.deepEqual([text.includes('SECRET'), report], [false, ''], path)
  }
  const { report } = mask({ redacted: ['pin,a['], redactedHeaders: ['X-Kye'] }, login)
  assert.match(report, /=pin matched no field, and leaves \$\.users\[\]\.pin unmasked/)
  assert.match(report, /=a\[ matched no field\n--redact-header=x-kye matched no header/)
})

test('only the chosen field of a form or a query is masked', () => {
  const request = typed(FORM, 'user%5Bname%5D=anna&user%5Bpin%5D=SECRET&next=%2Fa%3Fpin%3DSECRET')
  const [masked] = mask(
    { redacted: ['pin'] },
    exchange('POST /in?a=1&pin=SECRET', 0, { request }),
  ).masked
  assert.equal(masked!.request.target, '/in?a=1&pin=***')
  assert.equal(
    String(masked!.request.body),
    'user%5Bname%5D=anna&user%5Bpin%5D=***&next=%2Fa%3Fpin%3D***',
  )
})

const PLACES = {
  form: typed(FORM, 'password=SECRET'),
  'JSON sent as a form': typed(FORM, '{"password":"SECRET"}'),
  'JSON in a string': json({ variables: '{"apiKey":"SECRET"}' }),
  'a list of tokens': json({ tokens: { access: 'SECRET' } }),
  'a JWT under any name': json({ access: 'eyJa.SECRET.c' }),
  'a URL in JSON': json({ next: 'https://shop/a?access_token=SECRET' }),
  lines: typed('application/x-ndjson', '{"a":1}\n{"secret":"SECRET"}\n'),
  events: typed('text/event-stream', 'data: {"token":"SECRET"}\n\n'),
  'a hidden field': typed('text/html', '<input type="hidden" name="_csrf" value="SECRET">'),
  'a script': typed('text/html', '<script>const csrfToken = "SECRET"</script>'),
  XML: typed('text/xml', '<Password>SECRET</Password>'),
  'cut JSON': { ...typed('application/json', '{"password":"SECRET","a'), incomplete: 'missing' },
  'a type that contains "script"': typed('application/vnd.subscription+json', '{"token":"SECRET"}'),
  'JSON sent as a script': typed('text/javascript', '{"token":"SECRET"}'),
  'a session in a path': { headers: [['Location', '/7/home;jsessionid=SECRET?a=1']] },
  GraphQL: json({ query: 'mutation { login(user: "a", password: "SECRET") { id } }' }),
  'a form in a string': json({ body: 'user=a&password=SECRET' }),
  'a link in a sentence': json({ text: 'Open app://reset?token=SECRET now' }),
  'XML in a form': typed(FORM, 'xml=%3Cpassword%3ESECRET%3C%2Fpassword%3E'),
  'an element with attributes': json({ xml: '<w:Password Type="t">SECRET</w:Password>' }),
  'a database URL': json({ db: 'postgres://u:SECRET@db/x' }),
  'a repeated password': typed(FORM, 'user[plainPassword][first]=SECRET'),
  'a password input': typed('text/html', '<input type=password name=smtp value="SECRET">'),
  'a table': typed('text/html', '<tr><td>DB_PASSWORD</td>\n<td><pre>SECRET1</pre></td></tr>'),
  'a definition list': typed('text/html', '<dt>API key:</dt><dd class="a">SECRET1</dd>'),
  'a text area': typed('text/html', '<textarea name="private_key">SECRET</textarea>'),
  'JSON in an attribute': typed('text/html', '<p data-a="{&quot;token&quot;:&quot;SECRET&quot;}">'),
  'the text of a link': typed('text/html', '<a href="/r?token=SECRET">/r?token=SECRET</a>'),
  'a subprotocol': { headers: [['Sec-WebSocket-Protocol', 'bearer, eyJa.SECRET.c']] },
  'a name-value pair': json([{ name: 'password', value: 'SECRET' }]),
  'a pair in a list': json([['Authorization', 'Bearer SECRET']]),
  'an object named secret': json({ secret: { a: 'SECRET' } }),
  'an assignment in a sentence': json({ error: 'request failed: token=SECRET' }),
  'a repeated key': typed('application/json', '{"password":"SECRET","pass\\u0077ord":""}'),
  'a repeated parent': typed('application/json', '{"a":{"password":"SECRET"},"a":1}'),
  'a header': { headers: [['X-Auth-Token', 'SECRET']] },
  'a redirect': { headers: [['Location', '/done#id_token=SECRET']] },
}

test('the usual secrets are masked, unless credentials are kept', () => {
  for (const [name, response] of Object.entries(PLACES)) {
    const given = exchange('GET /', 0, { response })
    for (const options of [{}, { keepsCredentials: true, redactsSecrets: true }]) {
      const { text, report } = mask(options, given)
      assert.doesNotMatch(text + report, /SECRET|clear text/, name)
    }
    for (const options of [{ keepsCredentials: true }, { redactsSecrets: false }])
      assert.match(mask(options, given).text, /SECRET/, name)
  }
})

test('a field is a password if a page has asked for it as one', () => {
  const page = '<input type="password" name="senha"><table><tr><th>Password</th><td>Changed</td>'
  const visit = [
    exchange('GET /in', 0, { response: typed('text/html', page) }),
    exchange('POST /in', 1, { request: typed(FORM, 'nome=ana&senha=Inverno') }),
  ]
  assert.match(mask({}, ...visit).report, /secrets that were masked.*: senha/)
  const [form, login] = mask({}, ...visit).masked
  assert.equal(String(form!.response!.body), page)
  assert.equal(String(login!.request.body), 'nome=ana&senha=***')
})

const bodyOf = (response: object) =>
  mask({}, exchange('GET /', 0, { response })).masked[0]!.response!.body

test('a body without fields is masked entirely if it shows a secret, and otherwise kept', () => {
  for (const response of [
    ...[
      '<password xsi:type="string">a',
      '<member><name>password</name><value>a</value></member>',
      '<add key="ApiKey" value="a"/>',
      '<a>&lt;password&gt;a&lt;/password&gt;</a>',
      '<r>eyJa.b.c</r>',
      'postgres://u:a@db/x',
      'user[password]=a',
      'user%5Bpin%5D=a',
      '[{"name":"password","value":"a"},',
    ].map((text) => typed('text/plain', text)),
    typed('text/csv', 'user,password\na,b\n'),
    binary(gzipSync('{"password":"a"}')),
    binary(Buffer.from('\uFEFF<password>a</password>', 'utf16le')),
    binary(Buffer.from('\u0081\u00a8password\u00a1a', 'latin1')),
  ]) {
    const name = JSON.stringify(response)
    assert.equal(String(bodyOf(response)), '***', name)
    assert.match(mask({}, exchange('GET /', 0, { response })).report, /masked entirely.*: 1/, name)
  }
  for (const bytes of [
    Buffer.from('<p class="a">Your password has expired</p>'),
    Buffer.from('\uFEFF<city>a</city>', 'utf16le'),
    gzipSync('{"city":"a"}'),
  ])
    assert.deepEqual(bodyOf(binary(bytes)), bytes)
  const events = typed('text/event-stream', 'data: {"name":"pin","value":"1","token":"a"}\n\n')
  assert.equal(String(bodyOf(events)), 'data: {"name":"pin","value":"***","token":"***"}\n\n')
})

test('a body that cannot be decompressed is masked entirely', () => {
  const response = binary(gzipSync('{"pin":"1"}').subarray(0, -4), ['Content-Encoding', 'gzip'])
  assert.equal(String(bodyOf(response)), '***')
})

test('a body in a format without names is reported as possibly exposed', () => {
  const request = binary(Buffer.from('\n\x06hunter'), ['Content-Type', 'application/x-protobuf'])
  const { report } = mask({}, exchange('POST /', 0, { request }))
  assert.match(report, /binary bodies that may still hold secrets.*: 1/)
})

test('a session that is repeated under a harmless name is masked or reported', () => {
  const session = 'SECRET1234567890'
  const echo = exchange('GET /me', 0, {
    request: { headers: [['Cookie', `sessionid=${session}`]] },
    response: json({ current: session, text: `You are ${session}.` }),
  })
  assert.doesNotMatch(mask({}, echo).text, /SECRET/)
  assert.match(
    mask({ redactsSecrets: false }, echo).report,
    /masked elsewhere are in clear text.*: current/,
  )
  const login = exchange('POST /login', 0, { response: json({ key: session }) })
  const call = exchange('GET /', 1, {
    request: { headers: [['Authorization', `Token ${session}`]] },
  })
  assert.match(mask({}, login, call).report, /masked elsewhere.*: key/)
})

test('masking keeps repeated keys, harmless pairs and lists of names', () => {
  const body = String.raw`{"a":"\":{","a":[{"name":"city","value":"x"}],"b":["pin","c"],"pin":12,"pin":""}`
  const given = exchange('POST /', 0, { request: typed('application/json', body) })
  const [masked] = mask({}, given).masked
  assert.equal(String(masked!.request.body), body.replace('12', '"***"'))
})

test('a password in a name-value pair has no fingerprint', () => {
  const given = exchange('POST /', 0, { request: json({ Name: 'password', Value: 'a' }) })
  const { request } = mask({}, given).masked[0]!
  assert.equal(String(request.body), '{"Name":"password","Value":"***"}')
  assert.equal(request.fingerprints, undefined)
})

test('a token is masked where a text or a header repeats it', () => {
  const [token, session] = ['SECRET+ab/12cdEF0123==', 'SECRET1234567890abcd']
  for (const response of [
    json({ token, message: `bad token ${token}` }),
    {
      headers: [
        ['Set-Cookie', `sid=${session}`],
        ['X-Debug', `for ${session} ok`],
      ],
    },
  ])
    assert.doesNotMatch(mask({}, exchange('GET /', 0, { response })).text, /SECRET/)
})

test('the places of a long path do not repeat it', () => {
  const given = exchange(`GET ${'/a'.repeat(500)}/eyJa.SECRET.1234567890`, 0, {})
  const [[place]] = mask({}, given).masked[0]!.request.fingerprints as [[string, string]]
  assert.ok(place.length < 100)
})

test('a password has no fingerprint, and those of two recordings are unrelated', () => {
  const request = json({ password: 'a' }, ['Authorization', 'Basic YTpi'], ['Cookie', 'sid=1'])
  const [one, other] = [1, 2].map(
    () => mask({}, exchange('POST /', 0, { request })).masked[0]!.request.fingerprints!,
  )
  assert.deepEqual(
    one!.map(([place]) => place),
    ['cookie sid'],
  )
  assert.notDeepEqual(one, other)
})

test('a masked value is masked wherever a response or a later exchange repeats it', () => {
  const password = 'SECRET "é" & 42'
  const request = json({ password })
  for (const response of [
    json({ detail: [{ input: password }] }),
    json({ error: `'${password}' is too long` }),
    typed('application/json', String.raw`{"input":"SECRET \"\u00e9\" & 42"}`),
    typed('text/html', '<p>SECRET &quot;é&quot; &amp; 42</p>'),
    typed('text/plain', `bad ${password}`),
    binary(gzipSync(JSON.stringify([password])), ['Content-Encoding', 'gzip']),
    { headers: [['Location', `/retry?was=${encodeURIComponent(password)}`]] },
  ]) {
    for (const options of [{}, { redacted: ['password'] }]) {
      const { text } = mask(
        options,
        exchange('POST /', 0, { request, response }),
        exchange('GET /', 1, { response }),
      )
      assert.doesNotMatch(text, /SECRET|base64|fingerprints/)
    }
  }
})

test('a password that is an ordinary word is masked in responses, and stays in requests and paths', () => {
  const response = json({ admin: 'admin', url: '/admin/', text: 'admin, not administer' })
  const request = json({ user: 'admin', password: 'admin' })
  const [own, later] = mask(
    {},
    exchange('POST /', 0, { request, response }),
    exchange('GET /', 1, { response }),
  ).masked
  assert.equal(String(own!.request.body), '{"user":"admin","password":"***"}')
  assert.equal(
    String(own!.response!.body),
    '{"admin":"***","url":"/admin/","text":"***, not administer"}',
  )
  assert.equal(String(later!.response!.body), String(own!.response!.body))
})

test('a field that looks like a generated key is named, and an id is not', () => {
  const value = '3f9c1be07a5d42c88e61f0b9'
  const response = json({
    key: `ak_${value}`,
    plain: value,
    id: value,
    slug: 'ten-best-lamps-of-2026',
  })
  assert.match(
    mask({}, exchange('POST /', 0, { response })).report,
    /look generated.*: key, plain$/,
  )
})

test('an input is masked in a comment, in a template, and after any attribute', () => {
  const input = '<input name=csrf value=SECRET>'
  for (const html of [
    `<!-- it's ${input} -->`,
    `<script>if (a<b) add('${input}')</script>`,
    `<input title=it's name="api&lowbar;key" value=SECRET>`,
    `<input ${'a '.repeat(5_000)}name=csrf value=SECRET>`,
  ])
    assert.equal(String(bodyOf(typed('text/html', html))), html.replace('SECRET', '"***"'))
})

const GENERATED = '9d2e51c7a04b83f6e1d7c5a90b2f4e68'
const inPage = (body: string) => ({ response: typed('text/html', body) })

test('a token is masked in a reset link, after its name in a page, and after Bearer', () => {
  const seed = 'JBSWY3DPEHPK3PXPJBSWY3DPEHPK3PXP'
  for (const given of [
    exchange(`GET /password/reset/MQ/${GENERATED}/`),
    exchange('GET /', 0, { request: { headers: [['Referer', `http://a/verify/${GENERATED}`]] } }),
    exchange('GET /', 0, inPage(`<p>Your new token:</p><code>${GENERATED}</code>`)),
    exchange('GET /', 0, inPage(`<p>Or enter the secret: ${seed}</p>`)),
    exchange('GET /', 0, { response: json({ totp_seed: seed }) }),
    exchange('GET /', 0, { response: json({ extra: `Bearer ${GENERATED}` }) }),
  ]) {
    const { text, report } = mask({}, given)
    assert.doesNotMatch(text + report, new RegExp(`${GENERATED}|${seed}`))
  }
})

test('any other generated word is named, wherever it stands', () => {
  for (const given of [
    exchange(`GET /share/${GENERATED}`),
    exchange('GET /share', 0, inPage(`<p>${GENERATED}</p>`)),
    exchange('GET /share', 0, inPage(`<button data-copy="${GENERATED}">`)),
    exchange('GET /share', 0, inPage(`<script>start("${GENERATED}")</script>`)),
    exchange('GET /share', 0, { response: json({ text: `Use ${GENERATED} once` }) }),
    exchange('GET /share', 0, { response: typed('text/csv', `a\n${GENERATED},b`) }),
    exchange('GET /share', 0, { response: { headers: [['Link', `</a/${GENERATED}>`]] } }),
  ]) {
    const { report } = mask({}, given)
    assert.match(report, /look generated.* GET \/share/)
    assert.ok(!report.includes(GENERATED))
  }
})

test('what was not examined is counted', () => {
  const { report } = mask(
    {},
    exchange('GET /', 0, { response: typed('image/png', 'a') }),
    exchange('GET /', 1, inPage('<img src="data:image/png;base64,AAAA">')),
  )
  assert.match(report, /media not examined for secrets: 1\n.*QR codes.*: 1/)
})

test('a switch with the name of a secret stays, and a short password does not', () => {
  const request = typed(FORM, 'usable_password=true&show_token=1&password=true&new_password=1')
  const [masked] = mask({}, exchange('POST /', 0, { request })).masked
  assert.equal(
    String(masked!.request.body),
    'usable_password=true&show_token=1&password=***&new_password=***',
  )
})

test('a key that is sent as the user of a Basic login is not kept', () => {
  for (const login of ['SECRET:', 'SECRET:X', 'SECRET:x-oauth-basic', `SECRET${GENERATED}:pass`]) {
    const headers = [['Authorization', `Basic ${Buffer.from(login).toString('base64')}`]]
    assert.doesNotMatch(mask({}, exchange('GET /', 0, { request: { headers } })).text, /SECRET/)
  }
})

test('a password is masked in a connection string, and in a GraphQL variable of any name', () => {
  const query = 'mutation($u: ID, $p: String) { login(input: { name: $u, password: $p }) }'
  const variables = { u: 'anna', p: 'SECRET' }
  const form = new URLSearchParams({ variables: JSON.stringify(variables), query }).toString()
  for (const request of [
    json({ source: 'Server=db;Password=a SECRET;User Id=anna' }),
    json({ source: 'Driver=x;PWD={a;SECRET};UID=anna' }),
    json({ source: 'jdbc:sqlserver://db;user=anna;password=SECRET' }),
    json({ variables, query }),
    json([{ query, variables: JSON.stringify(variables) }]),
    typed(FORM, form),
  ]) {
    const { text } = mask({}, exchange('POST /a', 0, { request }))
    assert.deepEqual([text.includes('SECRET'), text.includes('anna')], [false, true], text)
  }
})

test('a secret is masked if a path names it, and in escaped JSON', () => {
  const data = JSON.stringify({ token: '', accessToken: 'a"SECRET', name: 'anna' })
  const strings = [
    JSON.stringify(data),
    JSON.stringify(JSON.stringify({ data })),
    `'${data.replaceAll('\\', '\\u005C').replaceAll('"', '\\u0022')}'`,
  ]
  for (const response of [
    ...['/password', 'password', '/users/0/api_keys/-', 'users[0].password', ['a', 'token']].map(
      (path) =>
        json([
          { op: 'replace', path, value: 'SECRET' },
          { op: 'replace', path: '/auth/name', value: 'anna' },
        ]),
    ),
    json([
      { field: 'password', rejectedValue: 'SECRET' },
      { name: 'user', path: '/auth', value: 'anna' },
    ]),
    json({ loc: ['body', 'password'], input: 'SECRET', user: 'anna' }),
    ...strings.map((one) => typed('text/html', `<script>self.__next_f.push([1,${one}])</script>`)),
  ]) {
    const { text } = mask({}, exchange('GET /a', 0, { response }))
    assert.deepEqual([text.includes('SECRET'), text.includes('anna')], [false, true], text)
  }
})

const isNamed = (path: string, body: object) => {
  const one = exchange(`GET ${path}`, 0, { response: json(body) })
  return mask({}, one).report.includes('clear text')
}

test('a UUID in a link is named, unless it is the public id of a row', () => {
  const id = '5d0c7e1a-42b9-4c6f-9a35-e81f07b2d4c9'
  assert.ok(isNamed(`/webhook/${id}`, {}))
  assert.ok(isNamed('/a', { id, text: `Join at /invitations/${id}` }))
  assert.ok(isNamed('/a', { ping: `https://monitor.example/${id}` }))
  assert.ok(!isNamed(`/orders/${id}`, { id, url: `https://shop.example/orders/${id}` }))
})

test("a body that has a secret's name without a masked value is named", () => {
  for (const response of [
    json({ columns: ['name', 'password'], rows: [['anna', 'a b']] }),
    json({ fields: [{ name: 'smtpPassword' }], rows: [['a b']] }),
    json({ password: { anna: 'a b' } }),
    json({ file: 'export\npassword,name\na b,anna' }),
    typed('text/html', '<tr><th><a href="?sort=2">API key</a><th>Name<tr><td>a b<td>anna'),
    typed('text/plain', 'name\tpassword_hash\nanna\ta b'),
    typed('application/sql', "INSERT INTO users (name, passwd) VALUES ('anna', 'a b')"),
    typed('text/xml', '<table><column>password</column><cell>a b</cell></table>'),
    typed(FORM, 'file=name%2Cpassword%0Aanna%2Ca'),
    binary(gzipSync('name;pwd\nanna;a b'), ['Content-Encoding', 'gzip']),
  ]) {
    const { report } = mask({}, exchange('GET /members', 0, { response }))
    assert.match(report, /mention "(?:p\w+|api_key)": GET \/members/, JSON.stringify(response))
  }
})

test('a body is not named for the secrets that are masked in it', () => {
  for (const response of [
    json({ password: 'a', token: null, has_password: true, tokens: ['b'], author: 'passenger' }),
    typed(FORM, 'user%5Bpassword%5D=a'),
    typed('text/html', '<input type=hidden name=csrf value=a>'),
    typed('text/xml', '<a><d:token>a</d:token><sync-token/></a>'),
  ]) {
    const { report } = mask({}, exchange('GET /', 0, { response }))
    assert.doesNotMatch(report, /mention/)
  }
})

test('a value from XML, or from a body that is masked entirely, is masked where it is repeated', () => {
  for (const request of [
    typed('text/xml', '<password><string>SECRET-77!</string></password>'),
    typed('text/plain', 'password=SECRET-77!'),
  ]) {
    const given = exchange('POST /', 0, { request, response: json(['SECRET-77!']) })
    assert.doesNotMatch(mask({}, given).text, /SECRET|fingerprints/)
  }
})

test('a route is named if only its path says that a value is a secret', () => {
  const secret = json({ value: 'Winter-9931' })
  for (const [request, sides, expected] of [
    ['PUT /users/7/password', { request: secret }, true],
    ['PUT /users/7/password?new=Winter-9931', {}, true],
    [
      'POST /change-password',
      { request: json({ password: 'Otter-77', next: 'Winter-9931' }) },
      true,
    ],
    ['PUT /settings/api_key.json', { request: typed('text/plain', 'Winter-9931') }, true],
    ['GET /v1/secret/data/db', { response: secret }, true],
    ['PUT /users/7/password', { request: json({ password: 'Winter-9931' }) }, false],
    ['POST /oauth/token', { request: json({ user: 'anna', password: 'Winter-9931' }) }, false],
    ['GET /auth/profile', { response: secret }, false],
  ] as const) {
    const { report } = mask({}, exchange(request, 0, sides))
    assert.equal(/paths name a secret.*: [A-Z]+ \//.test(report), expected, request)
  }
})

test('a masked cookie or token is masked in every header of its exchange', () => {
  const session = 'Qm7xT2vLp9RkW4sZc8NdY3hF.b1KwAg'
  const uuid = '0b7c1d52-66a3-4f0e-9a51-3c2d8e7f1a90'
  for (const [options, value, repeated] of [
    [{ redactsSecrets: false }, session, ['X-Set-Cookie', `comment-7=${session}; Path=/`]],
    [{ redactsSecrets: false }, uuid, ['X-Debug', `sent comment-7=${uuid}`]],
    [{}, session, ['X-Set-Cookie', `comment-7=${session}; Path=/`]],
    [{}, session, ['X-Old-Cookie', session]],
  ] as const) {
    const response = json(1, ['Set-Cookie', `comment-7=${value}; Path=/`], [...repeated])
    const { text } = mask(options, exchange('POST /new', 0, { response }))
    assert.ok(!text.includes(value), text)
  }
  const request = json(1, ['Cookie', `cart=${uuid}`], ['X-Cart', uuid])
  assert.match(
    mask({ redactsSecrets: false }, exchange('GET /', 0, { request })).report,
    /masked elsewhere.*: x-cart/,
  )
})
