// Code shared by all tsq daemons. Internal: not a public API.

export { type Backoff, backoffMs } from './backoff.ts'
export { CappedMap, CappedSet } from './capped.ts'
export { suffixedId } from './suffixed-id.ts'

export { formatGoDuration } from './go/duration.ts'
export { goJson } from './go/json.ts'
export { parseGoFloat, parseGoInteger } from './go/scalars.ts'

export {
  addressList,
  hostIn,
  hostOption,
  joinedAddresses,
  listenAddress,
  readUrl,
  readUrlOrAddress,
  serverAddress,
} from './options/addresses.ts'
export {
  boolean,
  choice,
  custom,
  duration,
  float,
  floatList,
  integer,
  size,
  text,
  tables,
  textList,
} from './options/kinds.ts'
export type { ConfigTable } from './options/kinds.ts'
export { OptionValueError } from './options/option.ts'
export type { Option, OptionKind } from './options/option.ts'
export { defineOptions, OptionsError, withDefaults } from './options/table.ts'
export type { OptionRules, OptionsOf, OptionTable } from './options/table.ts'
export { helpText, referenceMarkdown } from './options/help.ts'
export { environmentName } from './options/environment.ts'
export { isSpecificAddress } from './options/near-miss.ts'
export { nearest, suggestion } from '@tsq/protocol'
export { resolveOptions } from './options/resolve.ts'
export { formatToml, parseToml } from './options/toml.ts'

export { createLogger, LOG_LEVELS, silentLogger } from './log/logger.ts'
export type { Logger, LoggerOptions, LogLevel } from './log/logger.ts'
export { logOptions } from './log/options.ts'
export { RecurringWarnings } from './log/recurring-warnings.ts'
export { RecentWarnings } from './log/recent-warnings.ts'
export { RecordingLogger } from './log/recording-logger.ts'
export type { ShownSubject } from './log/subjects.ts'
export { maskSecrets } from './log/mask-secrets.ts'

export { exchange, NoAnswerError } from './http/client/exchange.ts'
export { HttpServer } from './http/server/server.ts'
export { assetReply, StaticFiles } from './http/routes/static-files.ts'
export type { FastPathCounts, HttpServerOptions } from './http/server/server.ts'
export { HttpClient, NSQD_CHALLENGE } from './http/client/client.ts'
export { getOnce } from './http/client/get-once.ts'
export type { HttpResponse } from './http/client/client.ts'
export { bodyText } from './http/body-text.ts'
export { invalidEscapesIn } from './http/query.ts'
export { headerText } from './http/header-text.ts'
export {
  addressesIn,
  configValueReply,
  LOG_LEVEL_NUMBERS,
  logLevelIn,
} from './http/routes/config-value.ts'
export { IgnoredInput } from './http/routes/ignored-input.ts'
export type { RouteInput } from './http/routes/ignored-input.ts'
export { HttpError } from './http/http-error.ts'
export { HttpReply, HttpStream, JSON_TYPE, TEXT_TYPE } from './http/reply.ts'
export { parseQuery, Query } from './http/query.ts'
export { HttpRequest } from './http/request.ts'
export { crossSiteError } from './http/routes/same-site.ts'
export { allowedHostsOption, KnownHosts } from './http/routes/known-hosts.ts'
export { callRoute } from './http/routes/call-route.ts'
export { probeRoutes } from './http/routes/probes.ts'
export { isSelectorName } from './http/routes/selectors.ts'
export type { HttpMethod, Route } from './http/routes/routes.ts'

export {
  formatListenAddress,
  hostPort,
  isHostPort,
  isLoopback,
  listen,
  ListenError,
  parseListenAddress,
  plainHost,
} from './net/listen-address.ts'
export type { ListenAddress } from './net/listen-address.ts'

export { DepthTrend, drainMs } from './depth-trend.ts'
export { Metrics, METRICS_TYPE } from './metrics.ts'
export type { Durations, MetricDescription, MetricSample } from './metrics.ts'

export { logLosses, standardLog } from './log/standard-streams.ts'
export { printLast } from './process/standard-output.ts'

export { exists } from './files/exists.ts'
export { putFile } from './files/put-file.ts'
export { chownCommand, giveEntriesTo, giveTo, otherOwnerOf } from './files/ownership.ts'
export type { Owner } from './files/ownership.ts'
export {
  DataPathError,
  holdsFolderLock,
  LOCK_FILE_NAME,
  LOCK_NAME,
  lockDataPath,
  lockDataPathForReading,
} from './files/data-path-lock.ts'
export type { DataPathLock } from './files/data-path-lock.ts'
export { lockFile } from './files/file-lock.ts'

export { openFilesLimit } from './process/open-files-limit.ts'

export { processStats } from './process/process-stats.ts'
export { exitProcess } from './process/exit.ts'
export { exitWithoutStart, runProcess } from './process/run-process.ts'
export type { ExitReporter, Running, SignalHandlers } from './process/run-process.ts'
export { runDaemon } from './process/run-daemon.ts'
export { Pattern, PatternBudget, PatternError } from './pattern.ts'
export { hashPassword, isPassword, MAX_PASSWORD_BYTES, parsePasswordHash } from './password.ts'
export type { PasswordHash } from './password.ts'
export { strftime, unknownTimeCode } from './strftime.ts'

export { type BodyReader, FREE_BODY_BYTES } from './net/body-budget.ts'
export { ConnectionMemory, connectionBytesOption } from './net/connection-memory.ts'
export type { MemoryHolder } from './net/connection-memory.ts'
export { descriptorOf, writeGathered } from './net/direct-write.ts'
export { HostLookups, hostLookups, lookUpHost } from './net/host-lookup.ts'
export { ReadBuffer } from './net/read-buffer.ts'
export { StatusLine } from './process/status-line.ts'
export {
  backgroundTimers,
  MAX_TIMER_MS,
  timeoutSignal,
  retry,
  systemTimers,
  untilAborted,
  withTimeout,
} from './timers.ts'
export type { Timers } from './timers.ts'
export {
  MAX_TEXT_FILE_BYTES,
  readNamedTextFile,
  readSecretFile,
  readTextFile,
} from './files/text-file.ts'
export { decodeLines, decodeText, isMarkedUtf16, TextError } from './text.ts'
export { memoryBytes } from './process/memory.ts'
export { ignoreInGit } from './files/ignore-in-git.ts'
export { makeFolder } from './files/make-folder.ts'
export { nsqdSecretOption, readNsqdSecret } from './files/nsqd-secret.ts'
export { connectionOption, type ConnectionUse } from './connection/option.ts'
export { readConnectionFile } from './connection/file.ts'
export { nsqdCaOption, nsqdTlsOf } from './connection/nsqd-tls.ts'
export { StartupError } from './process/startup-error.ts'
export { BUILT_WITH, NSQ_VERSION, versionText } from './version.ts'

export { TlsAcceptor } from './tls/acceptor.ts'
export { withoutKey } from './tls/files.ts'
export { clientCertificateGate, plainHttpGate } from './tls/http-gates.ts'
export { TlsReloader } from './tls/reloader.ts'
export { tlsOptions } from './tls/options.ts'
export type { TlsRequired } from './tls/options.ts'
export { loadClientTls, loadTls, tlsRequiredBy } from './tls/settings.ts'
export type { TlsSettings } from './tls/settings.ts'
