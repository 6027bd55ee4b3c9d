// Every kind of client on the generated cluster: the guide's snippets, and the commands with a connection file.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'

import { buildGoFile, buildPython } from '../../../build.ts'
import { AS_APP, guide, on, type Site } from './site.ts'

const GO = `package main

import ("fmt"; "net/http"; "os"; "time"; "github.com/nsqio/go-nsq")

func main() {
  file, _ := os.ReadFile("app/secret")
  config, secret := nsq.NewConfig(), string(file)
  ${guide('go', '../build/other-languages')[1]}
  producer, _ := nsq.NewProducer("10.0.0.12:4150", config)
  if err = producer.Publish("orders", []byte("from Go")); err != nil { panic(err) }
  consumer.ChangeMaxInFlight(3)
  consumer.AddHandler(nsq.HandlerFunc(func(m *nsq.Message) error {
    fmt.Println(string(m.Body))
    m.Finish()
    consumer.Stop()
    return nil
  }))
  consumer.ConnectToNSQLookupd("https://10.0.0.11:4152")
  <-consumer.StopChan
}
`

const PYTHON = `import nsq, tornado.httpclient, tornado.ioloop
${guide('python', '../build/other-languages')[1]}
def handle(message):
    print(message.body.decode())
    tornado.ioloop.IOLoop.current().stop()
    return True
writer = nsq.Writer(["10.0.0.12:4150"], **options)
tornado.ioloop.PeriodicCallback(lambda: writer.pub("orders", b"from Python"), 1000).start()
nsq.Reader("orders", "billing", handle, lookupd_http_addresses=["https://" + options["auth_secret"] + "@10.0.0.11:4152"], max_in_flight=3, **options)
nsq.run()
`

export async function useLibraries(site: Site): Promise<void> {
  const run = (...command: string[]): Promise<string> =>
    site.engine.run('env', '-C', site.at('.'), ...command)
  await site.shell(`${AS_APP}tsq topic create orders`)
  writeFileSync(site.at('client.go'), GO)
  assert.equal(await run(await buildGoFile(site.at('client.go'))), 'from Go')
  assert.match(await run(await buildPython(), '-c', PYTHON), /^from Python/)
  await site.shell('tsq topic delete --yes orders')
}

/** `during <command> <script>` runs a service until the script succeeds. */
const PRELUDE = `exec 2>&1
during() { $1 & timeout 90 bash -c "until $2; do sleep 1; done"; kill $!; wait; }
get() { node -e 'fetch(process.argv[1]).then((r) => r.text()).then(console.log, () => {})' $1; }
export -f get
`

const AS_APPLICATION: readonly (readonly [script: string, output: RegExp])[] = [
  ['tsq topic create t; for c in c f n h; do tsq channel create t $c; done', /OK/],
  ['tsq channel set t c max_attempts=5; tsq channel show t c', /max_attempts +5/],
  ['tsq schedule set daily t x --every=300d; tsq schedule list', /daily/],
  [
    'tsq pub t one; echo two | tsq to-nsq --topic=t; tsq tail t --channel=c -n 2',
    /^one\n[^]*^two/m,
  ],
  ['tsq stat --topic=t --channel=f --count=1 --json', /"depth":2/],
  ['tsq dead list t c --json', /"ok": true/],
  ['! tsq topic delete --yes t', /UNAUTHORIZED/],
  ['! tsq channel empty --yes t f', /UNAUTHORIZED/],
  [
    `mkdir out; during 'tsq to-file --topic-pattern=^t$ --channel=f --output-dir=out --sync-interval=1s' 'grep -rh two out'`,
    /^two/m,
  ],
  [
    `during 'tsq nsq-to-nsq --topic=t --channel=n --destination-topic=u --destination-nsqd-tcp-address=10.0.0.13:4150' 'tsq tail u --channel=c -n 2'`,
    /^two/m,
  ],
  [
    `node -e 'http.createServer((q, r) => q.on("data", (d) => r.end(fs.writeFileSync("posted", d))).on("close", process.exit)).listen(8080)' &
    during 'tsq to-http --topic=t --channel=h --post=http://127.0.0.1:8080/' 'cat posted'`,
    /one|two/,
  ],
  [
    `echo '{"t":"1000","cmd":"PUB","topic":"u","messages":[{"body":"again"}]}' >lines
    tsq replay lines --lookupd-http-address=https://10.0.0.11:4152; tsq tail u --channel=c -n 1`,
    /^again/m,
  ],
  [
    `post() { node -e 'fetch(process.argv[1], { method: "POST", body: JSON.stringify({ actor: "a", verb: "v", object: "first" }) }).catch(() => {})' $1; }
    export -f post; url=http://127.0.0.1:4180/api/v1.0/feed/user/ann/
    during 'tsq feeds --data-path=out' "post $url; get $url | grep first"`,
    /"object":"first"/,
  ],
]

const AS_ADMINISTRATOR: typeof AS_APPLICATION = [
  [
    `during "tsq nsqadmin --connection-file=$TSQ_CLI_CONNECTION_FILE" 'get http://127.0.0.1:4171/api/topics/t | grep -o message_count..2'`,
    /count":2/,
  ],
  ['tsq topic list --nsqd-http-address=10.0.0.12:4151', /nodes: 10.0.0.12:4151$/],
  [
    'tsq topic create p; tsq channel create p c; tsq pub p kept; tsq backup saved',
    /^(?![^]*(?:not covered|the backup lacks))[^]*\d+ replicated topics/,
  ],
  ['tsq topic delete --yes p; tsq restore --topic=p saved; tsq tail p --channel=c -n 1', /^kept/m],
]

export async function useCommands(site: Site): Promise<void> {
  const failures: string[] = []
  for (const [user, rows] of [
    ['app', AS_APPLICATION],
    ['admin', AS_ADMINISTRATOR],
  ] as const) {
    for (const [script, output] of rows) {
      const { code, stdout } = await site.engine.attempt(
        ...on('computer', PRELUDE + AS_APP.replace('app', user) + script),
      )
      if (code !== 0 || !output.test(stdout.trimEnd()))
        failures.push(`${script}\nexit ${code}: ${stdout.slice(-1_500)}`)
    }
  }
  assert.ok(failures.length === 0, failures.join('\n'))
}
