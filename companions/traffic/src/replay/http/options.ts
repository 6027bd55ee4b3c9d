// The flags of `tsq replay` that apply only to HTTP.

import {
  boolean,
  choice,
  defineOptions,
  duration,
  readUrl,
  serverAddress,
  text,
  textList,
} from '@tsq/daemon'

import { httpOptions } from '../../command/options.ts'
import { HTTP } from '../../pipeline/options.ts'
import { ignoredPathProblem } from '../compare/ignored-paths.ts'
import { Link } from '../correlate/links.ts'
import { headerProblem, nameProblem } from './rewriter.ts'
import { parseHeaderRule, parseParameter, problemIn, Substitution } from './rules.ts'
import { parseSetting } from './supplied-fields.ts'
import { isUrl, urlProblem } from './targets.ts'

const COMPARE = 'Comparing HTTP responses'

const firstProblem =
  (problemOf: (given: string) => string | undefined) => (list: readonly string[]) =>
    list.map(problemOf).find((problem) => problem !== undefined)

function baselineProblem(url: string): string | undefined {
  if (url === '') return undefined
  return isUrl(url) ? urlProblem(url) : 'must be a URL such as http://staging:8081'
}

export const compareOptions = defineOptions({
  comparedHeaders: textList({
    flag: 'compare-header',
    group: COMPARE,
    doc: 'response header to compare besides Content-Type and the Location of a redirect, such as Cache-Control. all compares every header and the attributes of cookies, apart from Date and those of the transport',
    check: firstProblem(nameProblem),
  }),
  comparedBodies: choice({
    flag: 'compare-bodies',
    choices: ['auto', 'json', 'all', 'none'],
    default: 'auto',
    group: COMPARE,
    doc: 'which bodies to compare: json includes lines and events of JSON. all adds HTML, by its structure, and the others byte by byte. auto is all with --baseline, and otherwise json',
  }),
  ignoredPaths: textList({
    flag: 'ignore',
    group: COMPARE,
    doc: "place whose value may differ, as the report names it, or such as meta.time, '**.updated_at', 'html footer' or '?v' for a parameter of links. '1.4.0 -> 1.5.0' accepts that change anywhere. With a route before it, such as 'GET /orders/:id total', it applies only there",
    check: firstProblem(ignoredPathProblem),
  }),
  absentPaths: textList({
    flag: 'ignore-absent',
    group: COMPARE,
    doc: 'like --ignore, but the field may also be missing from the response',
    check: firstProblem(ignoredPathProblem),
  }),
})

export const DEFAULT_TIMEOUT_MS = 30_000

export const httpReplayOptions = defineOptions({
  isCorrelated: boolean({
    flag: 'correlate',
    default: false,
    group: HTTP,
    doc: "follow the target's state: where its response has another cookie, id or token than the recorded one, send its value in later requests",
  }),
  links: textList({
    flag: 'link',
    group: HTTP,
    doc: "follow a value that --correlate misses, from a field of a response to a field of later requests, such as 'POST /checkout id=order_ref'. One name, such as version, stands for both. Implies --correlate",
    check: problemIn((rule) => new Link(rule)),
  }),
  credentialsFile: text({
    flag: 'credentials',
    default: '',
    group: HTTP,
    doc: 'JSON file of test accounts, such as [{"username": "anna", "password": "test"}]. A request gets its masked fields from the account that agrees with its other fields, and its masked Basic login or "token" from the account of its user',
  }),
  setFields: textList({
    flag: 'set-field',
    group: HTTP,
    doc: 'replace a field wherever a form, a query or a JSON body has it, such as password=test, or a masked value in XML. It takes the paths of --ignore; $.password is only the top-level field',
    check: problemIn(parseSetting),
  }),
  host: text({
    flag: 'host',
    default: 'target',
    group: HTTP,
    doc: 'Host header and TLS server name: "target" uses the host in --to, "recorded" keeps the request\'s own, and any other value is sent as given',
    check: (name) =>
      /^[\w.:[\]-]+$/.test(name) ? undefined : 'must be target, recorded or a host',
  }),
  setHeaders: textList({
    flag: 'set-header',
    group: HTTP,
    doc: "add or replace a request header, such as 'Authorization: Bearer TOKEN'",
    check: firstProblem(headerProblem),
  }),
  removedHeaders: textList({
    flag: 'remove-header',
    group: HTTP,
    doc: 'remove a request header, such as Cookie',
    check: firstProblem(nameProblem),
  }),
  headerRules: textList({
    flag: 'rewrite-header',
    group: HTTP,
    doc: "change a request header by regular expression, such as 'X-Tenant: (.*)-prod,$1-test'",
    check: problemIn(parseHeaderRule),
  }),
  urlRules: textList({
    flag: 'rewrite-url',
    group: HTTP,
    doc: "change the path and query by regular expression, such as '^/v1/(.*):/v2/$1' or 's#^/v1/#/v2/#'. The first rule that matches applies",
    check: problemIn((rule) => new Substitution(rule, ':')),
  }),
  setParameters: textList({
    flag: 'set-param',
    group: HTTP,
    doc: 'add or replace a query parameter, such as api_key=test',
    check: problemIn(parseParameter),
  }),
  clientHeader: text({
    flag: 'client-address-header',
    default: '',
    group: HTTP,
    doc: "send the recorded client's IP address in this header, such as X-Real-IP",
    check: (name) =>
      /^[\w-]*$/.test(name) && headerProblem(`${name || 'X'}: 1`) === undefined
        ? undefined
        : 'must be the name of a header',
  }),
  feedsResponses: boolean({
    flag: 'middleware-responses',
    default: false,
    group: HTTP,
    doc: "write each exchange, with the target's response in its field replayed, to file descriptor 3 of --middleware",
  }),
  order: choice({
    flag: 'order',
    choices: ['auto', 'connection', 'causal'],
    default: 'auto',
    group: HTTP,
    doc: 'connection keeps the order within each recorded connection. causal also keeps it across connections, where a request began after another had ended and either one writes. auto is causal with --compare, and with --baseline sends one request at a time',
  }),
  timeoutMs: duration({
    flag: 'timeout',
    default: DEFAULT_TIMEOUT_MS,
    min: 1,
    group: HTTP,
    doc: 'how long to wait for a whole response. The default grows by the recorded latency for a request whose recorded latency exceeds it',
  }),
  rootCaFile: text({
    flag: 'tls-root-ca-file',
    default: '',
    group: HTTP,
    doc: "certificate authority of an https target, instead of the system's",
  }),
  isInsecure: boolean({
    flag: 'tls-insecure-skip-verify',
    default: false,
    group: HTTP,
    doc: 'accept any certificate of an https target',
  }),
  routes: httpOptions.routes,
  html: text({
    flag: 'html',
    default: '',
    group: HTTP,
    doc: 'also write the report to this file, as an HTML page',
    check: (file) => (file.startsWith('--') ? 'must be a file, such as report.html' : undefined),
  }),
  isCompared: boolean({
    flag: 'compare',
    default: false,
    group: COMPARE,
    doc: 'compare the status, headers and body of each response with the recorded one, and exit with code 1 on a difference',
  }),
  baseline: serverAddress({
    flag: 'baseline',
    use: readUrl,
    default: '',
    group: COMPARE,
    doc: 'URL of the unchanged version, with its own copy of the data. It gets the same requests, writing ones too, and the target is compared with it instead of the recording. Implies --compare',
    check: baselineProblem,
  }),
  secondBaseline: serverAddress({
    flag: 'second-baseline',
    use: readUrl,
    default: '',
    group: COMPARE,
    doc: 'URL of another instance of the unchanged version, with its own copy of the data. Only what differs between the two baselines is noise',
    check: baselineProblem,
  }),
  acceptsUnreplayable: boolean({
    flag: 'accept-unreplayable',
    default: false,
    group: COMPARE,
    doc: 'with --baseline, count the requests that cannot be replayed on any version, and fail only if they are the majority, even with --strict: sessions from before the recording, rows that the snapshot lacks, and WebSockets',
  }),
  ...compareOptions,
})
