// Test helpers shared by the packages. Never published.

export { CapturedIo, type IoOptions, type Outcome } from './captured-io.ts'
export { brokenCommands, damage, oddCommands, SMALL_LIMITS } from './protocol/broken-commands.ts'
export { batch, int32, sized } from './protocol/bytes.ts'
export { whyNoCapture } from './captures.ts'
export { makeCertificates } from './tls/certificates.ts'
export type { Certificates } from './tls/certificates.ts'
export { Client, isHeartbeat } from './protocol/client.ts'
export type { Frame } from './protocol/client.ts'
export {
  anonymousBytes,
  cpuMicrosBetween,
  peakResidentBytes,
  readCpu,
  resetPeak,
  residentBytes,
} from './daemons/proc.ts'
export type { CpuReading } from './daemons/proc.ts'
export { DaemonProcess } from './daemons/daemon-process.ts'
export type { Ended } from './daemons/daemon-process.ts'
export { envWithoutExtraCertificates } from './daemons/environment.ts'
export { findFreePort } from './daemons/free-port.ts'
export { gossipKeyFile } from './daemons/gossip-key.ts'
export { NsqdProcess } from './daemons/nsqd-process.ts'
export { commandFor, scriptOf, startDaemon } from './daemons/start.ts'
export type { NetworkLocation } from './daemons/start.ts'
export type { ChannelStats, TopicStats } from './daemons/stats.ts'
export { DeliveryChecker } from './delivery/delivery-checker.ts'
export { checkHistory, countViolations, describeViolations, sentSince } from './delivery/history.ts'
export type { ClientEvent, DeliveryCheck } from './delivery/history.ts'
export { runInParts } from './in-parts.ts'
export { longRunSeed } from './long-run-seed.ts'
export { type FileSystem, LoopDisk } from './loop-disk.ts'
export { KeyProgress } from './delivery/key-progress.ts'
export type { Numbered } from './delivery/key-progress.ts'
export { NatsCluster } from './daemons/nats-cluster.ts'
export type { NatsServer } from './daemons/nats-cluster.ts'
export { onceRouted, untilStreamIsRouted } from './daemons/stream-routing.ts'
export { oddLookupCommands } from './protocol/odd-lookup-commands.ts'
export { parseNumber } from './parse-number.ts'
export { Random } from './random.ts'
export { reseed, SEED, seededBytes, seededRandom } from './seed.ts'
export { commandMissing, ipv6Missing, LINUX_ONLY, missingTool, skipEach } from './skip.ts'
export { TempFolder } from './temp-folder.ts'
export { TEST_CERT, TEST_KEY } from './tls/test-certificate.ts'
export { ManualTimers } from './manual-timers.ts'
export { until } from './until.ts'
export { nodeError } from './file-faults/node-errors.ts'
