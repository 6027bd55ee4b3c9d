// Refunds an order: node refund.js <order>

import { close, inTransaction, mail } from './shared.js'

const [id] = process.argv.slice(2)

await inTransaction(async (transaction) => {
  const { rowCount } = await transaction.query('DELETE FROM orders WHERE id = $1', [id])
  if (rowCount === 0) throw new Error(`there is no order ${id}`)
  await mail.cancel(`review-${id}`, { transaction })
})
console.log(`refunded order ${id}`)
await close()
