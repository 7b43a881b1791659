// Pays, retries and resolves with the client that generated.pl has generated, and prints what it sees.

import { Api } from "./Api";

declare const process: { argv: string[] };

async function main(baseUrl: string, key: string) {
  const { v1 } = new Api({
    baseUrl,
    baseApiParams: { secure: true, format: "json" },
    securityWorker: () => ({ headers: { Authorization: `Bearer ${key}` } }),
  });
  const payment = { id: "p1", card: "9007199254740993", amount: "600.10", note: null, extra: { tags: ["a"] } };

  for (let attempt = 0; attempt < 2; attempt++) {
    const { data } = await v1.decidePayments(payment);
    console.log(data.decision, data.reasons?.[0].text, data.duplicate);
  }
  await v1.decidePayments({ ...payment, amount: 1 }).catch((reply) => console.log(reply.status, reply.error.sqlstate));
  console.log((await v1.updatePayments("p1", { chargeback: true })).data.updated);

  let page = (await v1.listAlerts()).data;
  while (page.alerts.length === 0) page = (await v1.listAlerts({ cursor: page.next_cursor })).data;
  console.log((await v1.resolveAlert(page.alerts[0].alert_id, { outcome: "true_positive" })).data.resolved);
}

main(process.argv[2], process.argv[3]);
