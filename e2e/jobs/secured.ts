// The TLS and the application user that `tsq cluster init` sets up.

import { writeFileSync } from 'node:fs'

import { hashPassword } from '@tsq/daemon'
import { type TempFolder, TEST_CERT, TEST_KEY } from '@tsq/testing'

export const SECRET = 'app:pw'

function write(folder: TempFolder, name: string, text: string): string {
  writeFileSync(folder.at(name), text)
  return folder.at(name)
}

export async function securedFlags(folder: TempFolder): Promise<string[]> {
  const users = `[[users]]\nname = "app"\npassword_hash = "${await hashPassword('pw')}"
authorizations = [{ topic = ".*", channels = [".*"], permissions = ["declare", "subscribe_only"] }]`
  return [
    `--tls-cert=${write(folder, 'ca.pem', TEST_CERT)}`,
    `--tls-key=${write(folder, 'key.pem', TEST_KEY)}`,
    `--auth-users-file=${write(folder, 'users.toml', users)}`,
    '--https-address=127.0.0.1:0',
    '--tls-required=true',
    '--http-auth',
  ]
}

export function writeConnectionFile(
  folder: TempFolder,
  nodes: readonly { readonly httpsAddress: string; readonly tcpAddress: string }[],
): string {
  write(folder, 'secret', `${SECRET}\n`)
  const lines = [
    `lookupd_http_addresses = ${JSON.stringify(nodes.map((one) => `https://${one.httpsAddress}`))}`,
    `nsqd_tcp_addresses = ${JSON.stringify(nodes.map((one) => one.tcpAddress))}`,
    'nsqd_secret_file = "secret"',
    'tls_root_ca_file = "ca.pem"',
  ]
  return write(folder, 'connection.toml', lines.join('\n'))
}
