-- Rule packs.  The backtest can take longer than a write may, so it is part of a trial that is rolled back.

-- route: read packs()
SELECT * FROM risk_alert.packs ORDER BY pack;

-- route: read pack_columns(pack)
SELECT * FROM risk_alert.pack_columns WHERE pack = $1;

-- route: read pack_rules()
SELECT * FROM risk_alert.pack_rules;

-- route: slow backtest_pack(stream, pack, columns)
SELECT * FROM risk_alert.install_pack($1, $2, $3)
/* This installs the pack.  To only try it, as the console did, run it between BEGIN and ROLLBACK. */;

-- route: write install_pack(stream, pack, columns)
SELECT * FROM risk_alert.install_pack($1, $2, $3, backtest => '0');

-- route: slow tune_rules(stream, per_day)
SELECT * FROM risk_alert.tune_rules($1, per_day => $2);
