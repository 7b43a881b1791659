--
-- PostgreSQL database dump
--


-- Dumped from database version 15.20 (Debian 15.20-0+deb12u1)
-- Dumped by pg_dump version 15.20 (Debian 15.20-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: risk_alert; Type: EXTENSION; Schema: -; Owner: -
--

CREATE EXTENSION IF NOT EXISTS risk_alert WITH SCHEMA pg_catalog;


--
-- Name: channel; Type: TYPE; Schema: public; Owner: bank
--

CREATE TYPE public.channel AS ENUM (
    'web',
    'call'
);


ALTER TYPE public.channel OWNER TO bank;

SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: transfers; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.transfers (
    id integer NOT NULL,
    account integer,
    amount numeric(10,2),
    currency text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE public.transfers OWNER TO bank;

--
-- Name: assessed; Type: VIEW; Schema: public; Owner: postgres
--

CREATE VIEW public.assessed AS
 SELECT t.id,
    a.score,
    a.decision,
    a.reasons,
    a.features,
    a.rule_set_version,
    a.epoch
   FROM public.transfers t,
    LATERAL risk_alert.risk_assess(t.*) a(score, decision, reasons, features, rule_set_version, epoch);


ALTER TABLE public.assessed OWNER TO postgres;

--
-- Name: barred; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.barred (
    name text NOT NULL
);


ALTER TABLE public.barred OWNER TO bank;

--
-- Name: bills; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.bills (
    id integer NOT NULL,
    amount numeric(10,2),
    status text NOT NULL,
    decision text,
    at timestamp with time zone
);


ALTER TABLE public.bills OWNER TO bank;

--
-- Name: bookings; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.bookings (
    id integer NOT NULL,
    channel text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE public.bookings OWNER TO bank;

--
-- Name: charges; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.charges (
    body jsonb NOT NULL,
    id text GENERATED ALWAYS AS ((body ->> 'id'::text)) STORED NOT NULL,
    cents integer GENERATED ALWAYS AS (((body #>> '{data,amount}'::text[]))::integer) STORED,
    risk jsonb,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.charges OWNER TO bank;

--
-- Name: clients; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.clients (
    id integer NOT NULL,
    name text,
    since timestamp with time zone DEFAULT '2026-01-01 00:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.clients OWNER TO bank;

--
-- Name: copies; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.copies (
    id integer NOT NULL,
    at timestamp with time zone NOT NULL
);


ALTER TABLE public.copies OWNER TO bank;

--
-- Name: editions; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.editions (
    edition integer NOT NULL,
    file text
);


ALTER TABLE public.editions OWNER TO bank;

--
-- Name: exported_rules; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.exported_rules (
    stream text NOT NULL,
    file text
);


ALTER TABLE public.exported_rules OWNER TO bank;

--
-- Name: guests; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.guests (
    id integer NOT NULL,
    name text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL,
    likeness double precision GENERATED ALWAYS AS (risk_alert.name_score(name, 'Oswin Tarnovek'::text)) STORED
);


ALTER TABLE public.guests OWNER TO bank;

--
-- Name: holders; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.holders (
    card integer NOT NULL,
    daily_limit numeric
);


ALTER TABLE public.holders OWNER TO bank;

--
-- Name: issued_keys; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.issued_keys (
    label text NOT NULL,
    key text
);


ALTER TABLE public.issued_keys OWNER TO bank;

--
-- Name: logins; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.logins (
    device text NOT NULL,
    at timestamp without time zone NOT NULL,
    ok boolean,
    ip inet
)
PARTITION BY RANGE (at);


ALTER TABLE public.logins OWNER TO bank;

--
-- Name: logins_2025; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.logins_2025 (
    device text NOT NULL,
    at timestamp without time zone NOT NULL,
    ok boolean,
    ip inet
);


ALTER TABLE public.logins_2025 OWNER TO bank;

--
-- Name: logins_2026; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.logins_2026 (
    device text NOT NULL,
    at timestamp without time zone NOT NULL,
    ok boolean,
    ip inet
);


ALTER TABLE public.logins_2026 OWNER TO bank;

--
-- Name: models_in_use; Type: VIEW; Schema: public; Owner: postgres
--

CREATE VIEW public.models_in_use AS
 SELECT models.model,
    models.version
   FROM risk_alert.models
  WHERE (models.status = 'active'::text);


ALTER TABLE public.models_in_use OWNER TO postgres;

--
-- Name: moves; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.moves (
    id integer NOT NULL,
    from_purse integer,
    to_purse integer,
    amount numeric(10,2),
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.moves OWNER TO bank;

--
-- Name: orders; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.orders (
    id text NOT NULL,
    card bigint,
    email text,
    channel public.channel,
    amount numeric(10,2),
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL,
    declined boolean,
    risk jsonb
);


ALTER TABLE public.orders OWNER TO bank;

--
-- Name: parcels; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.parcels (
    id integer NOT NULL,
    sender integer,
    recipient text,
    address text,
    decision text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.parcels OWNER TO bank;

--
-- Name: payments; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.payments (
    payment_id bigint NOT NULL,
    card_id integer,
    merchant text,
    amount numeric(12,2),
    created_at timestamp with time zone NOT NULL
);


ALTER TABLE public.payments OWNER TO bank;

--
-- Name: payouts; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.payouts (
    id integer NOT NULL,
    account integer,
    payee integer,
    amount numeric(10,2),
    returned boolean,
    decision text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.payouts OWNER TO bank;

--
-- Name: purses; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.purses (
    id integer NOT NULL,
    owner integer,
    currency text
);


ALTER TABLE public.purses OWNER TO bank;

--
-- Name: queue; Type: VIEW; Schema: public; Owner: postgres
--

CREATE VIEW public.queue AS
 SELECT stat_streams.stream,
    stat_streams.queued,
    stat_streams.processed,
    stat_streams.scored,
    stat_streams.alerts,
    stat_streams.folded,
    stat_streams.skipped,
    stat_streams.last_skip,
    stat_streams.lag,
    stat_streams.last_event_time,
    stat_streams.last_processed_at,
    stat_streams.version,
    stat_streams.state,
    stat_streams.problem,
    stat_streams.repeated,
    stat_streams.snoozed
   FROM risk_alert.stat_streams;


ALTER TABLE public.queue OWNER TO postgres;

--
-- Name: rates; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.rates (
    currency text NOT NULL,
    since timestamp with time zone NOT NULL,
    usd numeric
);


ALTER TABLE public.rates OWNER TO bank;

--
-- Name: refunds; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.refunds (
    id integer NOT NULL,
    shop text,
    at timestamp with time zone NOT NULL
);


ALTER TABLE public.refunds OWNER TO bank;

--
-- Name: refusals; Type: VIEW; Schema: public; Owner: postgres
--

CREATE VIEW public.refusals AS
 SELECT refused_events.refused_id,
    refused_events.stream,
    refused_events.event_key,
    refused_events.entity,
    refused_events.event_time,
    refused_events.refused_at,
    refused_events.score,
    refused_events.decision,
    refused_events.rules,
    refused_events.reasons,
    refused_events.features,
    refused_events.event,
    refused_events.error,
    refused_events.role,
    refused_events.application_name,
    refused_events.rule_set_version,
    refused_events.alert_id
   FROM risk_alert.refused_events;


ALTER TABLE public.refusals OWNER TO postgres;

--
-- Name: remittances; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.remittances (
    id integer NOT NULL,
    customer integer,
    payee text,
    country text,
    decision text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.remittances OWNER TO bank;

--
-- Name: sales; Type: TABLE; Schema: public; Owner: postgres
--

CREATE TABLE public.sales (
    id integer NOT NULL,
    shop text,
    amount integer,
    at timestamp with time zone NOT NULL
);


ALTER TABLE public.sales OWNER TO postgres;

--
-- Name: sale_scores; Type: VIEW; Schema: public; Owner: postgres
--

CREATE VIEW public.sale_scores AS
 SELECT s.id,
    risk_alert.risk_score(s.*) AS score
   FROM public.sales s;


ALTER TABLE public.sale_scores OWNER TO postgres;

--
-- Name: spendings; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.spendings (
    id integer NOT NULL,
    card integer,
    amount numeric(10,2),
    shop text,
    voided boolean DEFAULT false NOT NULL,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.spendings OWNER TO bank;

--
-- Name: swipes; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.swipes (
    id integer NOT NULL,
    wallet integer,
    shop text,
    amount numeric(10,2),
    decision text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.swipes OWNER TO bank;

--
-- Name: taps; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.taps (
    id integer NOT NULL,
    tag integer,
    amount numeric(10,2),
    decision text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.taps OWNER TO bank;

--
-- Name: tolls; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.tolls (
    id integer NOT NULL,
    tag integer,
    amount numeric(10,2),
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.tolls OWNER TO bank;

--
-- Name: topups; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.topups (
    id integer NOT NULL,
    card integer,
    amount numeric(10,2),
    shop text,
    voided boolean DEFAULT false NOT NULL,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.topups OWNER TO bank;

--
-- Name: wages; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.wages (
    id integer NOT NULL,
    employer integer,
    iban text,
    cents integer,
    status text NOT NULL,
    decision text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.wages OWNER TO bank;

--
-- Name: wires; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.wires (
    id integer NOT NULL,
    customer integer,
    payee text,
    born date,
    bic text,
    at timestamp with time zone DEFAULT '2026-01-01 12:00:00+00'::timestamp with time zone NOT NULL
);


ALTER TABLE public.wires OWNER TO bank;

--
-- Name: withdrawals; Type: TABLE; Schema: public; Owner: bank
--

CREATE TABLE public.withdrawals (
    id integer NOT NULL,
    account integer,
    amount numeric(10,2),
    at timestamp with time zone NOT NULL,
    score integer,
    decision text
);


ALTER TABLE public.withdrawals OWNER TO bank;

--
-- Name: worst; Type: VIEW; Schema: public; Owner: postgres
--

CREATE VIEW public.worst AS
 SELECT open_alerts.alert_id,
    open_alerts.entity,
    open_alerts.score
   FROM risk_alert.open_alerts
  WHERE (open_alerts.score >= 90);


ALTER TABLE public.worst OWNER TO postgres;

--
-- Name: logins_2025; Type: TABLE ATTACH; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.logins ATTACH PARTITION public.logins_2025 FOR VALUES FROM ('2025-01-01 00:00:00') TO ('2026-01-01 00:00:00');


--
-- Name: logins_2026; Type: TABLE ATTACH; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.logins ATTACH PARTITION public.logins_2026 FOR VALUES FROM ('2026-01-01 00:00:00') TO ('2027-01-01 00:00:00');


--
-- Data for Name: barred; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.barred (name) FROM stdin;
Oswin Tarnovek
\.


--
-- Data for Name: bills; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.bills (id, amount, status, decision, at) FROM stdin;
1	800.00	open	review	2026-01-01 12:00:00+00
2	800.00	draft	\N	\N
\.


--
-- Data for Name: bookings; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.bookings (id, channel, at) FROM stdin;
\.


--
-- Data for Name: charges; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.charges (body, risk, at) FROM stdin;
{"id": "e1", "data": {"amount": 1200}}	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 3, "decision": "review"}	2026-01-01 12:00:00+00
\.


--
-- Data for Name: clients; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.clients (id, name, since) FROM stdin;
1	Oddvarsk Line	2026-01-01 00:00:00+00
2	Zorvath Quillebrand	2026-01-01 00:00:00+00
3	Halvix Dunmarrow	2026-01-01 00:00:00+00
\.


--
-- Data for Name: copies; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.copies (id, at) FROM stdin;
\.


--
-- Data for Name: editions; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.editions (edition, file) FROM stdin;
1	id,schema,name,aliases,birth_date,countries,identifiers\n1,Person,"QUILLEBRAND, Zorváth",,1961-05-17,pa,751234567\n2,Company,ODDVARSK LINE,MARNOQUE SHIPPING CO.,,pa,ODVAPAPA\n3,Person,"TRESSOMIR, Ilvane",,1970-01-02,,\n4,Person,"WEXMOOR, Brunhart",,,,\n
2	id,schema,name,aliases,birth_date,countries,identifiers\n1,Person,"QUILLEBRAND, Zorváth",,1961-05-17,pa,751234567\n2,Company,ODDVARSK LINE,MARNOQUE SHIPPING CO.,,pa,ODVAPAPA\n3,Person,"TRESSOMIR, Ilvane",,1971-02-03,,\n5,Person,"YARROWICK, Fendrel",,,,\n
\.


--
-- Data for Name: exported_rules; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.exported_rules (stream, file) FROM stdin;
swipes	SELECT risk_alert.import_rules('swipes', $rules$\n{\n    "rules": [\n        {\n            "name": "casino",\n            "points": 0,\n            "reason": "casino",\n            "status": "active",\n            "decision": "deny",\n            "severity": "medium",\n            "condition": "shop = 'casino'::text"\n        },\n        {\n            "name": "daily",\n            "points": 100,\n            "reason": "{(CASE WHEN (NOT (ROW(wallet) IS NOT NULL)) THEN 'wallet is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}",\n            "status": "active",\n            "decision": "deny",\n            "priority": 2147483647,\n            "severity": "high",\n            "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(wallet, amount) IS NOT NULL))"\n        },\n        {\n            "name": "jeweller",\n            "points": 0,\n            "reason": "jeweller",\n            "status": "active",\n            "decision": "review",\n            "severity": "medium",\n            "condition": "shop = 'jeweller'::text"\n        }\n    ],\n    "amount": "amount",\n    "entity": "wallet",\n    "deny_at": 80,\n    "features": [\n        {\n            "name": "daily",\n            "entity": "wallet",\n            "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)",\n            "within": "1 day",\n            "aggregate": "sum(amount)"\n        }\n    ],\n    "suppress": "01:00:00",\n    "review_at": 50,\n    "audit_share": 0\n}\n$rules$);\n
wages	SELECT risk_alert.import_rules('wages', $rules$\n{\n    "paid": "status = ANY (ARRAY['sent'::text, 'offline'::text])",\n    "void": "status = 'cancelled'::text",\n    "rules": [\n        {\n            "name": "daily",\n            "points": 100,\n            "reason": "{(CASE WHEN (NOT (ROW(employer) IS NOT NULL)) THEN 'employer is null'::text WHEN (NOT (ROW(cents) IS NOT NULL)) THEN 'cents is null'::text WHEN ((100000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END), ' is over the limit of ', (100000)::numeric) END)}",\n            "status": "active",\n            "decision": "deny",\n            "priority": 2147483647,\n            "severity": "high",\n            "condition": "risk_alert.over_limit(used => (CASE WHEN (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) THEN (0)::bigint ELSE (COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END) END)::numeric, maximum => (100000)::numeric, filter => true, adds => (cents > 0), complete => ((((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) OR (ROW(employer, cents) IS NOT NULL)))"\n        },\n        {\n            "name": "large",\n            "points": 0,\n            "reason": "large",\n            "status": "active",\n            "decision": "review",\n            "severity": "medium",\n            "condition": "cents > 50000"\n        }\n    ],\n    "amount": "(cents)::numeric / 100.0",\n    "entity": "employer",\n    "forced": "status = 'offline'::text",\n    "deny_at": 80,\n    "parties": {\n        "iban": "iban",\n        "employer": "employer"\n    },\n    "features": [\n        {\n            "name": "daily",\n            "entity": "employer",\n            "filter": "(cents > 0) AND (NOT (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE))) AND ((decision IS DISTINCT FROM 'deny'::text) OR (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))",\n            "within": "1 day",\n            "aggregate": "sum(cents)"\n        }\n    ],\n    "suppress": "01:00:00",\n    "review_at": 50,\n    "audit_share": 0,\n    "review_within": "04:00:00",\n    "on_review_timeout": "deny"\n}\n$rules$);\n
\.


--
-- Data for Name: guests; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.guests (id, name, at) FROM stdin;
1	Oswin Tarnovek	2026-01-01 12:00:00+00
2	Oswin Tarnovek, Hauptstrasse 12, 10115 Berlin, Germany	2026-01-01 12:00:00+00
\.


--
-- Data for Name: holders; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.holders (card, daily_limit) FROM stdin;
2	2500
\.


--
-- Data for Name: issued_keys; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.issued_keys (label, key) FROM stdin;
revoked	ra_13954cf679a747a1af8db8b4eca48b85b9a785aafc774c08aeaf75399192a538
valid	ra_dd887185c229435895163f102acfc1d3c8e96bf9aabf4647ac28a8f2dae47567
expired	ra_7f50df2b740c42e7ab70606c6daca9b3df97ace62c4a4b049fa6f5142d5b4e1f
unusable	ra_b654e4773d8345869061f5119a1229d6a0fc0060cc254cbe874dd361f7a3015c
\.


--
-- Data for Name: logins_2025; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.logins_2025 (device, at, ok, ip) FROM stdin;
\.


--
-- Data for Name: logins_2026; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.logins_2026 (device, at, ok, ip) FROM stdin;
d1	2026-01-01 00:01:00	f	10.0.0.1
d1	2026-01-01 00:02:00	f	10.0.0.1
d1	2026-01-01 00:03:00	f	10.0.0.1
\.


--
-- Data for Name: moves; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.moves (id, from_purse, to_purse, amount, at) FROM stdin;
1	1	3	100.00	2026-01-01 12:00:00+00
\.


--
-- Data for Name: orders; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.orders (id, card, email, channel, amount, at, declined, risk) FROM stdin;
o1	7	\N	\N	600.00	2026-01-01 12:00:00+00	\N	{"score": 0, "reasons": [], "version": 5, "decision": "approve"}
o2	7	\N	\N	500.00	2026-01-01 12:00:00+00	\N	{"score": 0, "reasons": [{"rule": "daily_limit", "text": "1100.00 in a day", "points": 0, "decision": "deny"}], "version": 5, "decision": "deny"}
o3	8	Tovi@shop.example	call	10.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "by_phone", "text": "ordered by tovi@shop.example", "points": 60}], "version": 5, "decision": "review"}
o4	7	\N	\N	300.00	2026-01-01 12:00:00+00	t	{"score": 0, "reasons": [], "version": 5, "decision": "approve"}
c21	21	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
c22	22	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
c23	23	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
c24	24	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
c25	25	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
c26	26	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
m1	31	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
m2	32	\N	\N	900.00	2026-01-01 12:00:00+00	\N	{"score": 60, "reasons": [{"rule": "large", "text": "large", "points": 60}], "version": 6, "decision": "review"}
\.


--
-- Data for Name: parcels; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.parcels (id, sender, recipient, address, decision, at) FROM stdin;
\.


--
-- Data for Name: payments; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.payments (payment_id, card_id, merchant, amount, created_at) FROM stdin;
1	1	a	5000.00	2026-01-01 10:00:00+00
2	1	a	6000.00	2026-01-01 10:01:00+00
3	1	b	1.00	2026-01-01 10:02:00+00
4	1	a	1.00	2026-01-01 10:03:00+00
7	1	c	1.00	2026-01-01 10:04:00+00
5	13	c	2.00	2026-01-02 10:00:00+00
6	2	\N	0.50	2026-01-02 11:00:00+00
\.


--
-- Data for Name: payouts; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.payouts (id, account, payee, amount, returned, decision, at) FROM stdin;
1	1	1	800.00	\N	review	2026-01-01 12:00:00+00
2	2	2	800.00	\N	review	2026-01-01 12:00:00+00
3	3	3	800.00	\N	review	2026-01-01 12:00:00+00
4	4	4	800.00	\N	review	2026-01-01 12:00:00+00
5	5	5	800.00	\N	approve	2026-01-01 12:00:00+00
7	7	7	800.00	\N	approve	2026-01-01 12:00:00+00
8	8	8	800.00	\N	approve	2026-01-01 12:00:00+00
6	6	6	800.00	\N	deny	2026-01-01 12:00:00+00
\.


--
-- Data for Name: purses; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.purses (id, owner, currency) FROM stdin;
1	7	EUR
2	7	EUR
3	8	EUR
\.


--
-- Data for Name: rates; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.rates (currency, since, usd) FROM stdin;
EUR	2026-01-01 00:00:00+00	2
\.


--
-- Data for Name: refunds; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.refunds (id, shop, at) FROM stdin;
\.


--
-- Data for Name: remittances; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.remittances (id, customer, payee, country, decision, at) FROM stdin;
1	1	Fendrel Yarrowik	FR	deny	2026-01-01 12:00:00+00
2	2	Polar Supplies	AQ	deny	2026-01-01 12:00:00+00
\.


--
-- Data for Name: sales; Type: TABLE DATA; Schema: public; Owner: postgres
--

COPY public.sales (id, shop, amount, at) FROM stdin;
1	kiosk	1	2026-01-01 00:01:00+00
2	kiosk	2	2026-01-01 00:02:00+00
3	kiosk	3	2026-01-01 00:03:00+00
4	kiosk	4	2026-01-01 00:04:00+00
5	kiosk	5	2026-01-01 00:05:00+00
6	kiosk	6	2026-01-01 00:06:00+00
7	kiosk	7	2026-01-01 00:07:00+00
8	kiosk	8	2026-01-01 00:08:00+00
9	kiosk	9	2026-01-01 00:09:00+00
10	kiosk	0	2026-01-01 00:10:00+00
11	kiosk	1	2026-01-01 00:11:00+00
12	kiosk	2	2026-01-01 00:12:00+00
13	kiosk	3	2026-01-01 00:13:00+00
14	kiosk	4	2026-01-01 00:14:00+00
15	kiosk	5	2026-01-01 00:15:00+00
16	kiosk	6	2026-01-01 00:16:00+00
17	kiosk	7	2026-01-01 00:17:00+00
18	kiosk	8	2026-01-01 00:18:00+00
19	kiosk	9	2026-01-01 00:19:00+00
20	kiosk	0	2026-01-01 00:20:00+00
21	kiosk	1	2026-01-01 00:21:00+00
22	kiosk	2	2026-01-01 00:22:00+00
23	kiosk	3	2026-01-01 00:23:00+00
24	kiosk	4	2026-01-01 00:24:00+00
25	kiosk	5	2026-01-01 00:25:00+00
26	kiosk	6	2026-01-01 00:26:00+00
27	kiosk	7	2026-01-01 00:27:00+00
28	kiosk	8	2026-01-01 00:28:00+00
29	kiosk	9	2026-01-01 00:29:00+00
30	kiosk	0	2026-01-01 00:30:00+00
31	kiosk	1	2026-01-01 00:31:00+00
32	kiosk	2	2026-01-01 00:32:00+00
33	kiosk	3	2026-01-01 00:33:00+00
34	kiosk	4	2026-01-01 00:34:00+00
35	kiosk	5	2026-01-01 00:35:00+00
36	kiosk	6	2026-01-01 00:36:00+00
37	kiosk	7	2026-01-01 00:37:00+00
38	kiosk	8	2026-01-01 00:38:00+00
39	kiosk	9	2026-01-01 00:39:00+00
40	kiosk	0	2026-01-01 00:40:00+00
41	kiosk	1	2026-01-01 00:41:00+00
42	kiosk	2	2026-01-01 00:42:00+00
43	kiosk	3	2026-01-01 00:43:00+00
44	kiosk	4	2026-01-01 00:44:00+00
45	kiosk	5	2026-01-01 00:45:00+00
46	kiosk	6	2026-01-01 00:46:00+00
47	kiosk	7	2026-01-01 00:47:00+00
48	kiosk	8	2026-01-01 00:48:00+00
49	kiosk	9	2026-01-01 00:49:00+00
50	kiosk	0	2026-01-01 00:50:00+00
51	kiosk	1	2026-01-01 00:51:00+00
52	kiosk	2	2026-01-01 00:52:00+00
53	kiosk	3	2026-01-01 00:53:00+00
54	kiosk	4	2026-01-01 00:54:00+00
55	kiosk	5	2026-01-01 00:55:00+00
56	kiosk	6	2026-01-01 00:56:00+00
57	kiosk	7	2026-01-01 00:57:00+00
58	kiosk	8	2026-01-01 00:58:00+00
59	kiosk	9	2026-01-01 00:59:00+00
60	kiosk	0	2026-01-01 01:00:00+00
61	kiosk	1	2026-01-01 01:01:00+00
62	kiosk	2	2026-01-01 01:02:00+00
63	kiosk	3	2026-01-01 01:03:00+00
64	kiosk	4	2026-01-01 01:04:00+00
65	kiosk	5	2026-01-01 01:05:00+00
66	kiosk	6	2026-01-01 01:06:00+00
67	kiosk	7	2026-01-01 01:07:00+00
68	kiosk	8	2026-01-01 01:08:00+00
69	kiosk	9	2026-01-01 01:09:00+00
70	kiosk	0	2026-01-01 01:10:00+00
71	kiosk	1	2026-01-01 01:11:00+00
72	kiosk	2	2026-01-01 01:12:00+00
73	kiosk	3	2026-01-01 01:13:00+00
74	kiosk	4	2026-01-01 01:14:00+00
75	kiosk	5	2026-01-01 01:15:00+00
76	kiosk	6	2026-01-01 01:16:00+00
77	kiosk	7	2026-01-01 01:17:00+00
78	kiosk	8	2026-01-01 01:18:00+00
79	kiosk	9	2026-01-01 01:19:00+00
80	kiosk	0	2026-01-01 01:20:00+00
81	kiosk	1	2026-01-01 01:21:00+00
82	kiosk	2	2026-01-01 01:22:00+00
83	kiosk	3	2026-01-01 01:23:00+00
84	kiosk	4	2026-01-01 01:24:00+00
85	kiosk	5	2026-01-01 01:25:00+00
86	kiosk	6	2026-01-01 01:26:00+00
87	kiosk	7	2026-01-01 01:27:00+00
88	kiosk	8	2026-01-01 01:28:00+00
89	kiosk	9	2026-01-01 01:29:00+00
90	kiosk	0	2026-01-01 01:30:00+00
91	kiosk	1	2026-01-01 01:31:00+00
92	kiosk	2	2026-01-01 01:32:00+00
93	kiosk	3	2026-01-01 01:33:00+00
94	kiosk	4	2026-01-01 01:34:00+00
95	kiosk	5	2026-01-01 01:35:00+00
96	kiosk	6	2026-01-01 01:36:00+00
97	kiosk	7	2026-01-01 01:37:00+00
98	kiosk	8	2026-01-01 01:38:00+00
99	kiosk	9	2026-01-01 01:39:00+00
100	kiosk	0	2026-01-01 01:40:00+00
101	kiosk	1	2026-01-01 01:41:00+00
102	kiosk	2	2026-01-01 01:42:00+00
103	kiosk	3	2026-01-01 01:43:00+00
104	kiosk	4	2026-01-01 01:44:00+00
105	kiosk	5	2026-01-01 01:45:00+00
106	kiosk	6	2026-01-01 01:46:00+00
107	kiosk	7	2026-01-01 01:47:00+00
108	kiosk	8	2026-01-01 01:48:00+00
109	kiosk	9	2026-01-01 01:49:00+00
110	kiosk	0	2026-01-01 01:50:00+00
111	kiosk	1	2026-01-01 01:51:00+00
112	kiosk	2	2026-01-01 01:52:00+00
113	kiosk	3	2026-01-01 01:53:00+00
114	kiosk	4	2026-01-01 01:54:00+00
115	kiosk	5	2026-01-01 01:55:00+00
116	kiosk	6	2026-01-01 01:56:00+00
117	kiosk	7	2026-01-01 01:57:00+00
118	kiosk	8	2026-01-01 01:58:00+00
119	kiosk	9	2026-01-01 01:59:00+00
120	kiosk	0	2026-01-01 02:00:00+00
121	kiosk	1	2026-01-01 02:01:00+00
122	kiosk	2	2026-01-01 02:02:00+00
123	kiosk	3	2026-01-01 02:03:00+00
124	kiosk	4	2026-01-01 02:04:00+00
125	kiosk	5	2026-01-01 02:05:00+00
126	kiosk	6	2026-01-01 02:06:00+00
127	kiosk	7	2026-01-01 02:07:00+00
128	kiosk	8	2026-01-01 02:08:00+00
129	kiosk	9	2026-01-01 02:09:00+00
130	kiosk	0	2026-01-01 02:10:00+00
131	kiosk	1	2026-01-01 02:11:00+00
132	kiosk	2	2026-01-01 02:12:00+00
133	kiosk	3	2026-01-01 02:13:00+00
134	kiosk	4	2026-01-01 02:14:00+00
135	kiosk	5	2026-01-01 02:15:00+00
136	kiosk	6	2026-01-01 02:16:00+00
137	kiosk	7	2026-01-01 02:17:00+00
138	kiosk	8	2026-01-01 02:18:00+00
139	kiosk	9	2026-01-01 02:19:00+00
140	kiosk	0	2026-01-01 02:20:00+00
141	kiosk	1	2026-01-01 02:21:00+00
142	kiosk	2	2026-01-01 02:22:00+00
143	kiosk	3	2026-01-01 02:23:00+00
144	kiosk	4	2026-01-01 02:24:00+00
145	kiosk	5	2026-01-01 02:25:00+00
146	kiosk	6	2026-01-01 02:26:00+00
147	kiosk	7	2026-01-01 02:27:00+00
148	kiosk	8	2026-01-01 02:28:00+00
149	kiosk	9	2026-01-01 02:29:00+00
150	kiosk	0	2026-01-01 02:30:00+00
151	kiosk	1	2026-01-01 02:31:00+00
152	kiosk	2	2026-01-01 02:32:00+00
153	kiosk	3	2026-01-01 02:33:00+00
154	kiosk	4	2026-01-01 02:34:00+00
155	kiosk	5	2026-01-01 02:35:00+00
156	kiosk	6	2026-01-01 02:36:00+00
157	kiosk	7	2026-01-01 02:37:00+00
158	kiosk	8	2026-01-01 02:38:00+00
159	kiosk	9	2026-01-01 02:39:00+00
160	kiosk	0	2026-01-01 02:40:00+00
161	kiosk	1	2026-01-01 02:41:00+00
162	kiosk	2	2026-01-01 02:42:00+00
163	kiosk	3	2026-01-01 02:43:00+00
164	kiosk	4	2026-01-01 02:44:00+00
165	kiosk	5	2026-01-01 02:45:00+00
166	kiosk	6	2026-01-01 02:46:00+00
167	kiosk	7	2026-01-01 02:47:00+00
168	kiosk	8	2026-01-01 02:48:00+00
169	kiosk	9	2026-01-01 02:49:00+00
170	kiosk	0	2026-01-01 02:50:00+00
171	kiosk	1	2026-01-01 02:51:00+00
172	kiosk	2	2026-01-01 02:52:00+00
173	kiosk	3	2026-01-01 02:53:00+00
174	kiosk	4	2026-01-01 02:54:00+00
175	kiosk	5	2026-01-01 02:55:00+00
176	kiosk	6	2026-01-01 02:56:00+00
177	kiosk	7	2026-01-01 02:57:00+00
178	kiosk	8	2026-01-01 02:58:00+00
179	kiosk	9	2026-01-01 02:59:00+00
180	kiosk	0	2026-01-01 03:00:00+00
181	kiosk	1	2026-01-01 03:01:00+00
182	kiosk	2	2026-01-01 03:02:00+00
183	kiosk	3	2026-01-01 03:03:00+00
184	kiosk	4	2026-01-01 03:04:00+00
185	kiosk	5	2026-01-01 03:05:00+00
186	kiosk	6	2026-01-01 03:06:00+00
187	kiosk	7	2026-01-01 03:07:00+00
188	kiosk	8	2026-01-01 03:08:00+00
189	kiosk	9	2026-01-01 03:09:00+00
190	kiosk	0	2026-01-01 03:10:00+00
191	kiosk	1	2026-01-01 03:11:00+00
192	kiosk	2	2026-01-01 03:12:00+00
193	kiosk	3	2026-01-01 03:13:00+00
194	kiosk	4	2026-01-01 03:14:00+00
195	kiosk	5	2026-01-01 03:15:00+00
196	kiosk	6	2026-01-01 03:16:00+00
197	kiosk	7	2026-01-01 03:17:00+00
198	kiosk	8	2026-01-01 03:18:00+00
199	kiosk	9	2026-01-01 03:19:00+00
200	kiosk	0	2026-01-01 03:20:00+00
201	kiosk	1	2026-01-01 03:21:00+00
202	kiosk	2	2026-01-01 03:22:00+00
203	kiosk	3	2026-01-01 03:23:00+00
204	kiosk	4	2026-01-01 03:24:00+00
205	kiosk	5	2026-01-01 03:25:00+00
206	kiosk	6	2026-01-01 03:26:00+00
207	kiosk	7	2026-01-01 03:27:00+00
208	kiosk	8	2026-01-01 03:28:00+00
209	kiosk	9	2026-01-01 03:29:00+00
210	kiosk	0	2026-01-01 03:30:00+00
211	kiosk	1	2026-01-01 03:31:00+00
212	kiosk	2	2026-01-01 03:32:00+00
213	kiosk	3	2026-01-01 03:33:00+00
214	kiosk	4	2026-01-01 03:34:00+00
215	kiosk	5	2026-01-01 03:35:00+00
216	kiosk	6	2026-01-01 03:36:00+00
217	kiosk	7	2026-01-01 03:37:00+00
218	kiosk	8	2026-01-01 03:38:00+00
219	kiosk	9	2026-01-01 03:39:00+00
220	kiosk	0	2026-01-01 03:40:00+00
221	kiosk	1	2026-01-01 03:41:00+00
222	kiosk	2	2026-01-01 03:42:00+00
223	kiosk	3	2026-01-01 03:43:00+00
224	kiosk	4	2026-01-01 03:44:00+00
225	kiosk	5	2026-01-01 03:45:00+00
226	kiosk	6	2026-01-01 03:46:00+00
227	kiosk	7	2026-01-01 03:47:00+00
228	kiosk	8	2026-01-01 03:48:00+00
229	kiosk	9	2026-01-01 03:49:00+00
230	kiosk	0	2026-01-01 03:50:00+00
231	kiosk	1	2026-01-01 03:51:00+00
232	kiosk	2	2026-01-01 03:52:00+00
233	kiosk	3	2026-01-01 03:53:00+00
234	kiosk	4	2026-01-01 03:54:00+00
235	kiosk	5	2026-01-01 03:55:00+00
236	kiosk	6	2026-01-01 03:56:00+00
237	kiosk	7	2026-01-01 03:57:00+00
238	kiosk	8	2026-01-01 03:58:00+00
239	kiosk	9	2026-01-01 03:59:00+00
240	kiosk	0	2026-01-01 04:00:00+00
241	kiosk	1	2026-01-01 04:01:00+00
242	kiosk	2	2026-01-01 04:02:00+00
243	kiosk	3	2026-01-01 04:03:00+00
244	kiosk	4	2026-01-01 04:04:00+00
245	kiosk	5	2026-01-01 04:05:00+00
246	kiosk	6	2026-01-01 04:06:00+00
247	kiosk	7	2026-01-01 04:07:00+00
248	kiosk	8	2026-01-01 04:08:00+00
249	kiosk	9	2026-01-01 04:09:00+00
250	kiosk	0	2026-01-01 04:10:00+00
251	kiosk	1	2026-01-01 04:11:00+00
252	kiosk	2	2026-01-01 04:12:00+00
253	kiosk	3	2026-01-01 04:13:00+00
254	kiosk	4	2026-01-01 04:14:00+00
255	kiosk	5	2026-01-01 04:15:00+00
256	kiosk	6	2026-01-01 04:16:00+00
257	kiosk	7	2026-01-01 04:17:00+00
258	kiosk	8	2026-01-01 04:18:00+00
259	kiosk	9	2026-01-01 04:19:00+00
260	kiosk	0	2026-01-01 04:20:00+00
261	kiosk	1	2026-01-01 04:21:00+00
262	kiosk	2	2026-01-01 04:22:00+00
263	kiosk	3	2026-01-01 04:23:00+00
264	kiosk	4	2026-01-01 04:24:00+00
265	kiosk	5	2026-01-01 04:25:00+00
266	kiosk	6	2026-01-01 04:26:00+00
267	kiosk	7	2026-01-01 04:27:00+00
268	kiosk	8	2026-01-01 04:28:00+00
269	kiosk	9	2026-01-01 04:29:00+00
270	kiosk	0	2026-01-01 04:30:00+00
271	kiosk	1	2026-01-01 04:31:00+00
272	kiosk	2	2026-01-01 04:32:00+00
273	kiosk	3	2026-01-01 04:33:00+00
274	kiosk	4	2026-01-01 04:34:00+00
275	kiosk	5	2026-01-01 04:35:00+00
276	kiosk	6	2026-01-01 04:36:00+00
277	kiosk	7	2026-01-01 04:37:00+00
278	kiosk	8	2026-01-01 04:38:00+00
279	kiosk	9	2026-01-01 04:39:00+00
280	kiosk	0	2026-01-01 04:40:00+00
281	kiosk	1	2026-01-01 04:41:00+00
282	kiosk	2	2026-01-01 04:42:00+00
283	kiosk	3	2026-01-01 04:43:00+00
284	kiosk	4	2026-01-01 04:44:00+00
285	kiosk	5	2026-01-01 04:45:00+00
286	kiosk	6	2026-01-01 04:46:00+00
287	kiosk	7	2026-01-01 04:47:00+00
288	kiosk	8	2026-01-01 04:48:00+00
289	kiosk	9	2026-01-01 04:49:00+00
290	kiosk	0	2026-01-01 04:50:00+00
291	kiosk	1	2026-01-01 04:51:00+00
292	kiosk	2	2026-01-01 04:52:00+00
293	kiosk	3	2026-01-01 04:53:00+00
294	kiosk	4	2026-01-01 04:54:00+00
295	kiosk	5	2026-01-01 04:55:00+00
296	kiosk	6	2026-01-01 04:56:00+00
297	kiosk	7	2026-01-01 04:57:00+00
298	kiosk	8	2026-01-01 04:58:00+00
299	kiosk	9	2026-01-01 04:59:00+00
300	kiosk	0	2026-01-01 05:00:00+00
301	kiosk	1	2026-01-01 05:01:00+00
302	kiosk	2	2026-01-01 05:02:00+00
303	kiosk	3	2026-01-01 05:03:00+00
304	kiosk	4	2026-01-01 05:04:00+00
305	kiosk	5	2026-01-01 05:05:00+00
306	kiosk	6	2026-01-01 05:06:00+00
307	kiosk	7	2026-01-01 05:07:00+00
308	kiosk	8	2026-01-01 05:08:00+00
309	kiosk	9	2026-01-01 05:09:00+00
310	kiosk	0	2026-01-01 05:10:00+00
311	kiosk	1	2026-01-01 05:11:00+00
312	kiosk	2	2026-01-01 05:12:00+00
313	kiosk	3	2026-01-01 05:13:00+00
314	kiosk	4	2026-01-01 05:14:00+00
315	kiosk	5	2026-01-01 05:15:00+00
316	kiosk	6	2026-01-01 05:16:00+00
317	kiosk	7	2026-01-01 05:17:00+00
318	kiosk	8	2026-01-01 05:18:00+00
319	kiosk	9	2026-01-01 05:19:00+00
320	kiosk	0	2026-01-01 05:20:00+00
321	kiosk	1	2026-01-01 05:21:00+00
322	kiosk	2	2026-01-01 05:22:00+00
323	kiosk	3	2026-01-01 05:23:00+00
324	kiosk	4	2026-01-01 05:24:00+00
325	kiosk	5	2026-01-01 05:25:00+00
326	kiosk	6	2026-01-01 05:26:00+00
327	kiosk	7	2026-01-01 05:27:00+00
328	kiosk	8	2026-01-01 05:28:00+00
329	kiosk	9	2026-01-01 05:29:00+00
330	kiosk	0	2026-01-01 05:30:00+00
331	kiosk	1	2026-01-01 05:31:00+00
332	kiosk	2	2026-01-01 05:32:00+00
333	kiosk	3	2026-01-01 05:33:00+00
334	kiosk	4	2026-01-01 05:34:00+00
335	kiosk	5	2026-01-01 05:35:00+00
336	kiosk	6	2026-01-01 05:36:00+00
337	kiosk	7	2026-01-01 05:37:00+00
338	kiosk	8	2026-01-01 05:38:00+00
339	kiosk	9	2026-01-01 05:39:00+00
340	kiosk	0	2026-01-01 05:40:00+00
341	kiosk	1	2026-01-01 05:41:00+00
342	kiosk	2	2026-01-01 05:42:00+00
343	kiosk	3	2026-01-01 05:43:00+00
344	kiosk	4	2026-01-01 05:44:00+00
345	kiosk	5	2026-01-01 05:45:00+00
346	kiosk	6	2026-01-01 05:46:00+00
347	kiosk	7	2026-01-01 05:47:00+00
348	kiosk	8	2026-01-01 05:48:00+00
349	kiosk	9	2026-01-01 05:49:00+00
350	kiosk	0	2026-01-01 05:50:00+00
351	kiosk	1	2026-01-01 05:51:00+00
352	kiosk	2	2026-01-01 05:52:00+00
353	kiosk	3	2026-01-01 05:53:00+00
354	kiosk	4	2026-01-01 05:54:00+00
355	kiosk	5	2026-01-01 05:55:00+00
356	kiosk	6	2026-01-01 05:56:00+00
357	kiosk	7	2026-01-01 05:57:00+00
358	kiosk	8	2026-01-01 05:58:00+00
359	kiosk	9	2026-01-01 05:59:00+00
360	kiosk	0	2026-01-01 06:00:00+00
361	kiosk	1	2026-01-01 06:01:00+00
362	kiosk	2	2026-01-01 06:02:00+00
363	kiosk	3	2026-01-01 06:03:00+00
364	kiosk	4	2026-01-01 06:04:00+00
365	kiosk	5	2026-01-01 06:05:00+00
366	kiosk	6	2026-01-01 06:06:00+00
367	kiosk	7	2026-01-01 06:07:00+00
368	kiosk	8	2026-01-01 06:08:00+00
369	kiosk	9	2026-01-01 06:09:00+00
370	kiosk	0	2026-01-01 06:10:00+00
371	kiosk	1	2026-01-01 06:11:00+00
372	kiosk	2	2026-01-01 06:12:00+00
373	kiosk	3	2026-01-01 06:13:00+00
374	kiosk	4	2026-01-01 06:14:00+00
375	kiosk	5	2026-01-01 06:15:00+00
376	kiosk	6	2026-01-01 06:16:00+00
377	kiosk	7	2026-01-01 06:17:00+00
378	kiosk	8	2026-01-01 06:18:00+00
379	kiosk	9	2026-01-01 06:19:00+00
380	kiosk	0	2026-01-01 06:20:00+00
381	kiosk	1	2026-01-01 06:21:00+00
382	kiosk	2	2026-01-01 06:22:00+00
383	kiosk	3	2026-01-01 06:23:00+00
384	kiosk	4	2026-01-01 06:24:00+00
385	kiosk	5	2026-01-01 06:25:00+00
386	kiosk	6	2026-01-01 06:26:00+00
387	kiosk	7	2026-01-01 06:27:00+00
388	kiosk	8	2026-01-01 06:28:00+00
389	kiosk	9	2026-01-01 06:29:00+00
390	kiosk	0	2026-01-01 06:30:00+00
391	kiosk	1	2026-01-01 06:31:00+00
392	kiosk	2	2026-01-01 06:32:00+00
393	kiosk	3	2026-01-01 06:33:00+00
394	kiosk	4	2026-01-01 06:34:00+00
395	kiosk	5	2026-01-01 06:35:00+00
396	kiosk	6	2026-01-01 06:36:00+00
397	kiosk	7	2026-01-01 06:37:00+00
398	kiosk	8	2026-01-01 06:38:00+00
399	kiosk	9	2026-01-01 06:39:00+00
400	kiosk	0	2026-01-01 06:40:00+00
401	kiosk	1	2026-01-01 06:41:00+00
402	kiosk	2	2026-01-01 06:42:00+00
403	kiosk	3	2026-01-01 06:43:00+00
404	kiosk	4	2026-01-01 06:44:00+00
405	kiosk	5	2026-01-01 06:45:00+00
406	kiosk	6	2026-01-01 06:46:00+00
407	kiosk	7	2026-01-01 06:47:00+00
408	kiosk	8	2026-01-01 06:48:00+00
409	kiosk	9	2026-01-01 06:49:00+00
410	kiosk	0	2026-01-01 06:50:00+00
411	kiosk	1	2026-01-01 06:51:00+00
412	kiosk	2	2026-01-01 06:52:00+00
413	kiosk	3	2026-01-01 06:53:00+00
414	kiosk	4	2026-01-01 06:54:00+00
415	kiosk	5	2026-01-01 06:55:00+00
416	kiosk	6	2026-01-01 06:56:00+00
417	kiosk	7	2026-01-01 06:57:00+00
418	kiosk	8	2026-01-01 06:58:00+00
419	kiosk	9	2026-01-01 06:59:00+00
420	kiosk	0	2026-01-01 07:00:00+00
421	kiosk	1	2026-01-01 07:01:00+00
422	kiosk	2	2026-01-01 07:02:00+00
423	kiosk	3	2026-01-01 07:03:00+00
424	kiosk	4	2026-01-01 07:04:00+00
425	kiosk	5	2026-01-01 07:05:00+00
426	kiosk	6	2026-01-01 07:06:00+00
427	kiosk	7	2026-01-01 07:07:00+00
428	kiosk	8	2026-01-01 07:08:00+00
429	kiosk	9	2026-01-01 07:09:00+00
430	kiosk	0	2026-01-01 07:10:00+00
431	kiosk	1	2026-01-01 07:11:00+00
432	kiosk	2	2026-01-01 07:12:00+00
433	kiosk	3	2026-01-01 07:13:00+00
434	kiosk	4	2026-01-01 07:14:00+00
435	kiosk	5	2026-01-01 07:15:00+00
436	kiosk	6	2026-01-01 07:16:00+00
437	kiosk	7	2026-01-01 07:17:00+00
438	kiosk	8	2026-01-01 07:18:00+00
439	kiosk	9	2026-01-01 07:19:00+00
440	kiosk	0	2026-01-01 07:20:00+00
441	kiosk	1	2026-01-01 07:21:00+00
442	kiosk	2	2026-01-01 07:22:00+00
443	kiosk	3	2026-01-01 07:23:00+00
444	kiosk	4	2026-01-01 07:24:00+00
445	kiosk	5	2026-01-01 07:25:00+00
446	kiosk	6	2026-01-01 07:26:00+00
447	kiosk	7	2026-01-01 07:27:00+00
448	kiosk	8	2026-01-01 07:28:00+00
449	kiosk	9	2026-01-01 07:29:00+00
450	kiosk	0	2026-01-01 07:30:00+00
451	kiosk	1	2026-01-01 07:31:00+00
452	kiosk	2	2026-01-01 07:32:00+00
453	kiosk	3	2026-01-01 07:33:00+00
454	kiosk	4	2026-01-01 07:34:00+00
455	kiosk	5	2026-01-01 07:35:00+00
456	kiosk	6	2026-01-01 07:36:00+00
457	kiosk	7	2026-01-01 07:37:00+00
458	kiosk	8	2026-01-01 07:38:00+00
459	kiosk	9	2026-01-01 07:39:00+00
460	kiosk	0	2026-01-01 07:40:00+00
461	kiosk	1	2026-01-01 07:41:00+00
462	kiosk	2	2026-01-01 07:42:00+00
463	kiosk	3	2026-01-01 07:43:00+00
464	kiosk	4	2026-01-01 07:44:00+00
465	kiosk	5	2026-01-01 07:45:00+00
466	kiosk	6	2026-01-01 07:46:00+00
467	kiosk	7	2026-01-01 07:47:00+00
468	kiosk	8	2026-01-01 07:48:00+00
469	kiosk	9	2026-01-01 07:49:00+00
470	kiosk	0	2026-01-01 07:50:00+00
471	kiosk	1	2026-01-01 07:51:00+00
472	kiosk	2	2026-01-01 07:52:00+00
473	kiosk	3	2026-01-01 07:53:00+00
474	kiosk	4	2026-01-01 07:54:00+00
475	kiosk	5	2026-01-01 07:55:00+00
476	kiosk	6	2026-01-01 07:56:00+00
477	kiosk	7	2026-01-01 07:57:00+00
478	kiosk	8	2026-01-01 07:58:00+00
479	kiosk	9	2026-01-01 07:59:00+00
480	kiosk	0	2026-01-01 08:00:00+00
481	kiosk	1	2026-01-01 08:01:00+00
482	kiosk	2	2026-01-01 08:02:00+00
483	kiosk	3	2026-01-01 08:03:00+00
484	kiosk	4	2026-01-01 08:04:00+00
485	kiosk	5	2026-01-01 08:05:00+00
486	kiosk	6	2026-01-01 08:06:00+00
487	kiosk	7	2026-01-01 08:07:00+00
488	kiosk	8	2026-01-01 08:08:00+00
489	kiosk	9	2026-01-01 08:09:00+00
490	kiosk	0	2026-01-01 08:10:00+00
491	kiosk	1	2026-01-01 08:11:00+00
492	kiosk	2	2026-01-01 08:12:00+00
493	kiosk	3	2026-01-01 08:13:00+00
494	kiosk	4	2026-01-01 08:14:00+00
495	kiosk	5	2026-01-01 08:15:00+00
496	kiosk	6	2026-01-01 08:16:00+00
497	kiosk	7	2026-01-01 08:17:00+00
498	kiosk	8	2026-01-01 08:18:00+00
499	kiosk	9	2026-01-01 08:19:00+00
500	kiosk	0	2026-01-01 08:20:00+00
501	kiosk	1	2026-01-01 08:21:00+00
502	kiosk	2	2026-01-01 08:22:00+00
503	kiosk	3	2026-01-01 08:23:00+00
504	kiosk	4	2026-01-01 08:24:00+00
505	kiosk	5	2026-01-01 08:25:00+00
506	kiosk	6	2026-01-01 08:26:00+00
507	kiosk	7	2026-01-01 08:27:00+00
508	kiosk	8	2026-01-01 08:28:00+00
509	kiosk	9	2026-01-01 08:29:00+00
510	kiosk	0	2026-01-01 08:30:00+00
511	kiosk	1	2026-01-01 08:31:00+00
512	kiosk	2	2026-01-01 08:32:00+00
513	kiosk	3	2026-01-01 08:33:00+00
514	kiosk	4	2026-01-01 08:34:00+00
515	kiosk	5	2026-01-01 08:35:00+00
516	kiosk	6	2026-01-01 08:36:00+00
517	kiosk	7	2026-01-01 08:37:00+00
518	kiosk	8	2026-01-01 08:38:00+00
519	kiosk	9	2026-01-01 08:39:00+00
520	kiosk	0	2026-01-01 08:40:00+00
521	kiosk	1	2026-01-01 08:41:00+00
522	kiosk	2	2026-01-01 08:42:00+00
523	kiosk	3	2026-01-01 08:43:00+00
524	kiosk	4	2026-01-01 08:44:00+00
525	kiosk	5	2026-01-01 08:45:00+00
526	kiosk	6	2026-01-01 08:46:00+00
527	kiosk	7	2026-01-01 08:47:00+00
528	kiosk	8	2026-01-01 08:48:00+00
529	kiosk	9	2026-01-01 08:49:00+00
530	kiosk	0	2026-01-01 08:50:00+00
531	kiosk	1	2026-01-01 08:51:00+00
532	kiosk	2	2026-01-01 08:52:00+00
533	kiosk	3	2026-01-01 08:53:00+00
534	kiosk	4	2026-01-01 08:54:00+00
535	kiosk	5	2026-01-01 08:55:00+00
536	kiosk	6	2026-01-01 08:56:00+00
537	kiosk	7	2026-01-01 08:57:00+00
538	kiosk	8	2026-01-01 08:58:00+00
539	kiosk	9	2026-01-01 08:59:00+00
540	kiosk	0	2026-01-01 09:00:00+00
541	kiosk	1	2026-01-01 09:01:00+00
542	kiosk	2	2026-01-01 09:02:00+00
543	kiosk	3	2026-01-01 09:03:00+00
544	kiosk	4	2026-01-01 09:04:00+00
545	kiosk	5	2026-01-01 09:05:00+00
546	kiosk	6	2026-01-01 09:06:00+00
547	kiosk	7	2026-01-01 09:07:00+00
548	kiosk	8	2026-01-01 09:08:00+00
549	kiosk	9	2026-01-01 09:09:00+00
550	kiosk	0	2026-01-01 09:10:00+00
551	kiosk	1	2026-01-01 09:11:00+00
552	kiosk	2	2026-01-01 09:12:00+00
553	kiosk	3	2026-01-01 09:13:00+00
554	kiosk	4	2026-01-01 09:14:00+00
555	kiosk	5	2026-01-01 09:15:00+00
556	kiosk	6	2026-01-01 09:16:00+00
557	kiosk	7	2026-01-01 09:17:00+00
558	kiosk	8	2026-01-01 09:18:00+00
559	kiosk	9	2026-01-01 09:19:00+00
560	kiosk	0	2026-01-01 09:20:00+00
561	kiosk	1	2026-01-01 09:21:00+00
562	kiosk	2	2026-01-01 09:22:00+00
563	kiosk	3	2026-01-01 09:23:00+00
564	kiosk	4	2026-01-01 09:24:00+00
565	kiosk	5	2026-01-01 09:25:00+00
566	kiosk	6	2026-01-01 09:26:00+00
567	kiosk	7	2026-01-01 09:27:00+00
568	kiosk	8	2026-01-01 09:28:00+00
569	kiosk	9	2026-01-01 09:29:00+00
570	kiosk	0	2026-01-01 09:30:00+00
571	kiosk	1	2026-01-01 09:31:00+00
572	kiosk	2	2026-01-01 09:32:00+00
573	kiosk	3	2026-01-01 09:33:00+00
574	kiosk	4	2026-01-01 09:34:00+00
575	kiosk	5	2026-01-01 09:35:00+00
576	kiosk	6	2026-01-01 09:36:00+00
577	kiosk	7	2026-01-01 09:37:00+00
578	kiosk	8	2026-01-01 09:38:00+00
579	kiosk	9	2026-01-01 09:39:00+00
580	kiosk	0	2026-01-01 09:40:00+00
581	kiosk	1	2026-01-01 09:41:00+00
582	kiosk	2	2026-01-01 09:42:00+00
583	kiosk	3	2026-01-01 09:43:00+00
584	kiosk	4	2026-01-01 09:44:00+00
585	kiosk	5	2026-01-01 09:45:00+00
586	kiosk	6	2026-01-01 09:46:00+00
587	kiosk	7	2026-01-01 09:47:00+00
588	kiosk	8	2026-01-01 09:48:00+00
589	kiosk	9	2026-01-01 09:49:00+00
590	kiosk	0	2026-01-01 09:50:00+00
591	kiosk	1	2026-01-01 09:51:00+00
592	kiosk	2	2026-01-01 09:52:00+00
593	kiosk	3	2026-01-01 09:53:00+00
594	kiosk	4	2026-01-01 09:54:00+00
595	kiosk	5	2026-01-01 09:55:00+00
596	kiosk	6	2026-01-01 09:56:00+00
597	kiosk	7	2026-01-01 09:57:00+00
598	kiosk	8	2026-01-01 09:58:00+00
599	kiosk	9	2026-01-01 09:59:00+00
600	kiosk	0	2026-01-01 10:00:00+00
1001	kiosk	1	2026-01-02 00:00:00+00
601	kiosk	100	2026-01-01 01:00:30+00
602	kiosk	200	2026-01-01 02:00:30+00
\.


--
-- Data for Name: spendings; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.spendings (id, card, amount, shop, voided, at) FROM stdin;
1	1	600.00	\N	f	2026-01-01 12:00:00+00
2	2	2000.00	\N	f	2026-01-01 12:00:00+00
3	3	1.00	\N	f	2026-01-01 12:00:00+00
4	3	1.00	\N	f	2026-01-01 12:00:00+00
\.


--
-- Data for Name: swipes; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.swipes (id, wallet, shop, amount, decision, at) FROM stdin;
1	1	kiosk	600.00	approve	2026-01-01 12:00:00+00
2	5	casino	50.00	deny	2026-01-01 12:00:00+00
3	6	casino	50.00	deny	2026-01-01 12:00:00+00
4	7	kiosk	70.00	approve	2026-01-01 12:00:00+00
5	6	casino	50.00	approve	2026-01-01 12:00:00+00
\.


--
-- Data for Name: taps; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.taps (id, tag, amount, decision, at) FROM stdin;
1	1	600.00	approve	2026-01-01 12:00:00+00
2	2	5000.00	deny	2026-01-01 12:00:00+00
\.


--
-- Data for Name: tolls; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.tolls (id, tag, amount, at) FROM stdin;
1	1	600.00	2026-01-01 12:00:00+00
\.


--
-- Data for Name: topups; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.topups (id, card, amount, shop, voided, at) FROM stdin;
1	1	600.00	\N	f	2026-01-01 12:00:00+00
\.


--
-- Data for Name: transfers; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.transfers (id, account, amount, currency, at) FROM stdin;
1	1	300.00	EUR	2026-01-01 11:00:00+00
2	2	200.00	EUR	2100-01-01 00:00:00+00
\.


--
-- Data for Name: wages; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.wages (id, employer, iban, cents, status, decision, at) FROM stdin;
1	1	XX1	80000	queued	review	2026-01-01 12:00:00+00
2	2	XX2	80000	queued	review	2026-01-01 12:00:00+00
7	7	XX7	120000	offline	approve	2026-01-01 12:00:00+00
3	3	XX3	80000	queued	approve	2026-01-01 12:00:00+00
4	4	XX4	80000	queued	approve	2026-01-01 12:00:00+00
5	5	XX5	80000	queued	deny	2026-01-01 12:00:00+00
6	6	XX6	80000	cancelled	review	2026-01-01 12:00:00+00
\.


--
-- Data for Name: wires; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.wires (id, customer, payee, born, bic, at) FROM stdin;
7	7	Zorvath Quillebrand	1999-11-30	\N	2026-01-01 12:00:00+00
8	8	Zorvath Quillebrand	1999-11-30	\N	2026-01-01 12:00:00+00
\.


--
-- Data for Name: withdrawals; Type: TABLE DATA; Schema: public; Owner: bank
--

COPY public.withdrawals (id, account, amount, at, score, decision) FROM stdin;
1	1	600.00	2026-01-01 10:00:00+00	0	approve
\.


--
-- Data for Name: accepted_cause; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.accepted_cause (stream_id, name, object, cause, accepted_by) FROM stdin;
9	empty_list	closed_shops	a list has become empty (closed_shops): Its entries were deleted from list_entries, and none were loaded since.	bank
\.


--
-- Data for Name: alarm; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.alarm (alarm_id, stream_id, rule, column_name, list, factor, at_least, at_most, within, null_share) FROM stdin;
1	4	\N	account	\N	\N	\N	\N	\N	0.5
\.


--
-- Data for Name: alert; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.alert (alert_id, stream_id, stream, event_key, entity, lead_rule, event_time, raised_at, score, decision, severity, rules, reasons, features, rule_set_version, status, assignee, outcome, events, last_event_time, epoch, magnitude, first_rules, feed_position, amount, entity_hash, hits, pairs) FROM stdin;
2	1	payments	2	\N	large	2026-01-01 10:01:00+00	2027-01-08 15:46:55.073822+00	60	review	high	{large}	[{"rule": "large", "text": "6000.00 at a", "points": 60}]	{"card_n": 2, "card_sum": 11000.00, "last_merchant": "a"}	9	open	\N	\N	1	2026-01-01 10:01:00+00	1	0	\N	1799423212835051	\N	\N	\N	\N
3	1	payments	4	card_id=1	velocity	2026-01-01 10:03:00+00	2027-01-08 15:46:55.073859+00	50	review	medium	{velocity}	[{"rule": "velocity", "text": "card 1: 4 payments, 11002.00 in all", "points": 50}]	{"card_n": 4, "card_sum": 11002.00, "last_merchant": "b"}	9	open	\N	\N	2	2026-01-01 10:04:00+00	1	1	\N	1799423212835051	\N	\N	\N	\N
4	1	payments	5	\N	stolen	2026-01-02 10:00:00+00	2027-01-08 15:46:55.073879+00	100	deny	critical	{stolen}	[{"rule": "stolen", "text": "stolen", "points": 100}]	{"card_n": 1, "card_sum": 2.00, "last_merchant": null}	9	open	\N	\N	1	2026-01-02 10:00:00+00	1	0	\N	1799423212835051	\N	\N	\N	\N
1	1	payments	1	\N	large	2026-01-01 10:00:00+00	2027-01-08 15:46:55.073213+00	60	review	high	{large}	[{"rule": "large", "text": "5000.00 at a", "points": 60}]	{"card_n": 1, "card_sum": 5000.00, "last_merchant": null}	9	investigating	bank	\N	1	2026-01-01 10:00:00+00	1	0	\N	1799423212835051	\N	\N	\N	\N
5	2	logins	(d1,"2026-01-01 00:03:00")	device=d1	guessing	2026-01-01 00:03:00+00	2027-01-08 15:46:55.079556+00	70	review	medium	{guessing}	[{"rule": "guessing", "text": "guessing", "points": 70}]	{"failed": 3}	3	resolved	\N	true_positive	1	2026-01-01 00:03:00+00	\N	0	\N	1799423212835052	\N	\N	\N	\N
6	3	sales	1001	\N	latest	2026-01-02 00:00:00+00	2027-01-08 15:46:55.255898+00	60	review	medium	{latest}	[{"rule": "latest", "text": "latest", "points": 60}]	{"n": 601, "total": 2701}	4	open	\N	\N	1	2026-01-02 00:00:00+00	\N	0	\N	1799423212835069	\N	\N	\N	\N
7	5	transfers	1	account=1, currency=EUR	much	2026-01-01 11:00:00+00	2027-01-08 15:46:55.654014+00	0	deny	medium	{much}	[{"rule": "much", "text": "600.00 at 2", "points": 0, "decision": "deny"}]	{"fx.usd": 2, "usd_1d": 600.00, "withdrawn": 600.00}	6	open	\N	\N	1	2026-01-01 11:00:00+00	\N	0	\N	1799423212835107	300.00	\N	\N	\N
8	5	transfers	1	account=1	late	2026-01-01 11:00:00+00	2027-01-08 15:46:55.655951+00	60	review	medium	{late}	[{"rule": "late", "text": "late", "points": 60}]	{"fx.usd": 2, "usd_1d": 600.00, "withdrawn": 600.00}	6	open	\N	\N	1	2026-01-01 11:00:00+00	\N	0	\N	1799423212835107	300.00	\N	\N	\N
9	6	orders	o2	card=7	daily_limit	2026-01-01 12:00:00+00	2027-01-08 15:46:55.835031+00	0	deny	medium	{daily_limit}	[{"rule": "daily_limit", "text": "1100.00 in a day", "points": 0, "decision": "deny"}]	{"spent_1d": 1100.00}	5	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835123	500.00	\N	\N	\N
10	6	orders	o3	lower(email)=tovi@shop.example	by_phone	2026-01-01 12:00:00+00	2027-01-08 15:46:55.838882+00	60	review	medium	{by_phone}	[{"rule": "by_phone", "text": "ordered by tovi@shop.example", "points": 60}]	{"spent_1d": 10.00}	5	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835125	10.00	\N	\N	\N
11	6	orders	c21	card=21	large	2026-01-01 12:00:00+00	2027-01-08 15:46:55.936378+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{"spent_1d": 900.00}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835142	900.00	\N	\N	\N
12	6	orders	c22	card=22	large	2026-01-01 12:00:00+00	2027-01-08 15:46:55.936551+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{"spent_1d": 900.00}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835142	900.00	\N	\N	\N
16	6	orders	c26	card=26	large	2026-01-01 12:00:00+00	2027-01-08 15:46:55.936836+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{"spent_1d": 900.00}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835142	900.00	\N	\N	\N
13	6	orders	c23	card=23	large	2026-01-01 12:00:00+00	2027-01-08 15:46:55.936647+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{"spent_1d": 900.00}	6	resolved	\N	true_positive	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835142	900.00	\N	\N	\N
14	6	orders	c24	card=24	large	2026-01-01 12:00:00+00	2027-01-08 15:46:55.936713+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{"spent_1d": 900.00}	6	resolved	\N	true_positive	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835142	900.00	\N	\N	\N
15	6	orders	c25	\N	large	2026-01-01 12:00:00+00	2027-01-08 15:46:55.936766+00	60	review	medium	{large}	[{"rule": "large", "text": "(forgotten)", "points": 60}]	{}	6	resolved	\N	false_positive	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835142	900.00	\N	\N	\N
33	12	payouts	3	account=3	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.869446+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	8	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835286	800.00	\N	\N	\N
34	12	payouts	4	account=4	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.869701+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	8	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835286	800.00	\N	\N	\N
35	12	payouts	5	account=5	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.869941+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	8	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835286	800.00	\N	\N	\N
36	12	payouts	6	account=6	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.870168+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	8	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835286	800.00	\N	\N	\N
17	7	wires	1	customer=1	sanctions	2026-01-01 12:00:00+00	2027-01-08 15:46:56.705209+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835176	\N	\N	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=1", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]	{cf3186c790a64640c70d811a96446e13}
18	7	wires	2	customer=2	sanctions	2026-01-01 12:00:00+00	2027-01-08 15:46:56.730683+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835179	\N	\N	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=2", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]	{a910d35ad91ce96e6630114e70bea1d5}
19	7	wires	3	customer=3	sanctions	2026-01-01 12:00:00+00	2027-01-08 15:46:56.730996+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835179	\N	\N	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=3", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]	{f2da58e65bd6c947b67e20ab2692297b}
20	7	wires	4	customer=4	sanctions	2026-01-01 12:00:00+00	2027-01-08 15:46:56.740246+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835183	\N	\N	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=4", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]	{273dae3a91c7faf1e2a9e3ee78228d0b}
21	7	wires	5	customer=5	sanctions	2026-01-01 12:00:00+00	2027-01-08 15:46:56.740543+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like MARNOQUE SHIPPING CO., entry 2 of list opensanctions (name score 0.989: marnoque = marnoque, shipping = shipping; unmatched: co)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "MARNOQUE SHIPPING CO.", "sanctions.entry": "2", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835183	\N	\N	[{"list": "opensanctions", "name": "Marnoque Shipping", "rule": "sanctions", "entry": "2", "score": "0.989", "table": "risk_alert.sanctioned_names", "entity": "customer=5", "version": "307a08a694b507278f2f19a567152555", "reference": "sanctions", "attributes": {"kind": "organisation", "list": "opensanctions", "name": "MARNOQUE SHIPPING CO.", "weak": false, "entry": "2", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "ODDVARSK LINE", "programmes": [], "rare_words": ["marnoku"], "birth_dates": [], "identifiers": ["identifier: ODVAPAPA"], "identifier_keys": ["ODVAPAPA"]}, "explanation": "marnoque = marnoque, shipping = shipping; unmatched: co", "listed_name": "MARNOQUE SHIPPING CO."}]	{44d13b96c12476b22a3d82b3f9cdc1b9}
22	7	wires	6	customer=6	sanctions	2026-01-01 12:00:00+00	2027-01-08 15:46:56.740859+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like TRESSOMIR, Ilvane, entry 3 of list opensanctions (name score 1.000: ilvane = ilvane, tressomir = tressomir)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "TRESSOMIR, Ilvane", "sanctions.entry": "3", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1970-01-02}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835183	\N	\N	[{"list": "opensanctions", "name": "Ilvane Tressomir", "rule": "sanctions", "entry": "3", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=6", "version": "40a9e129b3f14a894fdfe613a8bd03c9", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "TRESSOMIR, Ilvane", "weak": false, "entry": "3", "edition": 1, "countries": [], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "TRESSOMIR, Ilvane", "programmes": [], "birth_dates": ["1970-01-02"], "identifiers": [], "identifier_keys": []}, "explanation": "ilvane = ilvane, tressomir = tressomir", "listed_name": "TRESSOMIR, Ilvane"}]	{6ab79a0d5ca079e524566455e56ecba6}
27	9	refunds	\N	\N	protection	2027-01-08 15:46:57.447204+00	2027-01-08 15:46:57.747177+00	0	review	high	{}	[{"rule": "protection", "text": "protection is degraded: a list has become empty (risky_shops): Its entries were deleted from list_entries, and none were loaded since.", "cause": "empty_list", "points": 0, "remedy": "Load the list again. If this is intended: SELECT risk_alert.accept_cause('refunds', 'empty_list', 'risky_shops')"}]	{}	2	open	\N	\N	1	2027-01-08 15:46:57.447204+00	\N	0	\N	1799423212835224	\N	\N	\N	\N
30	11	spendings	6	card=4	casino	2026-01-01 12:00:00+00	2027-01-08 15:46:58.560668+00	0	deny	medium	{casino}	[{"rule": "casino", "text": "20.00 at a casino", "points": 0, "decision": "deny"}]	{"daily": 20.00, "two_a_day": 1, "holder.daily_limit": null}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835264	20.00	\N	\N	\N
48	16	wages	7	employer=7	daily	2026-01-01 12:00:00+00	2027-01-08 15:47:00.051034+00	100	deny	high	{daily,large}	[{"rule": "daily", "text": "120000 is over the limit of 100000", "points": 100, "decision": "deny"}, {"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 120000}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835349	1200.0000000000000000	\N	\N	\N
49	17	moves	2	\N	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.49239+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 900.00, "payer.owner": 7, "payer.currency": "EUR"}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835376	800.00	\N	\N	\N
54	24	guests	1	\N	barred	2026-01-01 12:00:00+00	2027-01-08 15:47:02.446894+00	70	review	medium	{barred,alike}	[{"rule": "barred", "text": "barred (name score 1.000: oswin = oswin, tarnovek = tarnovek)", "points": 60}, {"rule": "alike", "text": "alike", "points": 10}]	{"bar.name": "Oswin Tarnovek"}	4	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835453	\N	\N	[{"name": "Oswin Tarnovek", "rule": "barred", "entry": "Oswin Tarnovek", "score": "1.000", "table": "public.barred", "version": "0124624003ab4f70db5bd829c6dcadfb", "reference": "bar", "attributes": {"name": "Oswin Tarnovek"}, "explanation": "oswin = oswin, tarnovek = tarnovek", "listed_name": "Oswin Tarnovek"}]	{57a191b1ae08b4687a1dba346a608736}
23	7	wires	7	customer=7	sanctions_doubtful	2026-01-01 12:00:00+00	2027-01-08 15:46:56.752267+00	0	review	medium	{sanctions_doubtful}	[{"rule": "sanctions_doubtful", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions, but the date of birth or the country differs (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 0, "decision": "review"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835187	\N	\N	[{"list": "opensanctions", "name": "Zorvath Quillebrand / 1999-11-30", "rule": "sanctions_doubtful", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=7", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]	{baa67d5822cd0297df530f6777a108d9}
24	7	wires	8	customer=8	sanctions_doubtful	2026-01-01 12:00:00+00	2027-01-08 15:46:56.752804+00	0	review	medium	{sanctions_doubtful}	[{"rule": "sanctions_doubtful", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions, but the date of birth or the country differs (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 0, "decision": "review"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	2	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835187	\N	\N	[{"list": "opensanctions", "name": "Zorvath Quillebrand / 1999-11-30", "rule": "sanctions_doubtful", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=8", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]	{e44d41e26a558129c890f04cb64e7d4e}
25	8	clients	1	id=1	sanctions	2026-01-01 00:00:00+00	2027-01-08 15:46:57.099139+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like ODDVARSK LINE, entry 2 of list opensanctions (name score 1.000: oddvarsk = oddvarsk, line = line)", "points": 100, "decision": "deny"}]	{"sanctions.kind": "organisation", "sanctions.list": "opensanctions", "sanctions.name": "ODDVARSK LINE", "sanctions.weak": false, "sanctions.entry": "2"}	2	open	\N	\N	1	2026-01-01 00:00:00+00	\N	0	\N	1799423212835203	\N	\N	[{"list": "opensanctions", "name": "Oddvarsk Line", "rule": "sanctions", "entry": "2", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "id=1", "version": "307a08a694b507278f2f19a567152555", "reference": "sanctions", "attributes": {"kind": "organisation", "list": "opensanctions", "name": "ODDVARSK LINE", "weak": false, "entry": "2", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "ODDVARSK LINE", "programmes": [], "rare_words": ["odvarsk"], "birth_dates": [], "identifiers": ["identifier: ODVAPAPA"], "identifier_keys": ["ODVAPAPA"]}, "explanation": "oddvarsk = oddvarsk, line = line", "listed_name": "ODDVARSK LINE"}]	{79e8d12d9f939c224f4602597219c23f}
26	8	clients	2	id=2	sanctions	2026-01-01 00:00:00+00	2027-01-08 15:46:57.099266+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.kind": "person", "sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.weak": false, "sanctions.entry": "1"}	2	resolved	\N	false_positive	1	2026-01-01 00:00:00+00	\N	0	\N	1799423212835203	\N	\N	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "id=2", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]	{ba2d1a64c066d0d638f0890dd1559376}
28	6	orders	m1	card=31	large	2026-01-01 12:00:00+00	2027-01-08 15:46:57.974212+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{"spent_1d": 900.00}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835232	900.00	\N	\N	\N
29	6	orders	m2	card=32	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.054966+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{"spent_1d": 900.00}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835237	900.00	\N	\N	\N
31	12	payouts	1	account=1	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.836738+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	7	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835281	800.00	\N	\N	\N
32	12	payouts	2	account=2	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.869049+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	8	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835286	800.00	\N	\N	\N
37	12	payouts	7	account=7	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.874664+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	8	resolved	\N	true_positive	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835286	800.00	\N	\N	\N
38	12	payouts	8	account=8	large	2026-01-01 12:00:00+00	2027-01-08 15:46:58.875027+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 800.00, "payee_frauds": 0}	8	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835286	800.00	\N	\N	\N
39	13	remittances	1	customer=1	sanctions	2026-01-01 12:00:00+00	2027-01-08 15:46:59.420972+00	100	deny	critical	{sanctions}	[{"rule": "sanctions", "text": "name like YARROWICK, Fendrel, entry 5 of list opensanctions (name score 0.975: fendrel = fendrel, yarrowik ~ yarrowick)", "points": 100, "decision": "deny"}]	{"sanctions.kind": "person", "sanctions.list": "opensanctions", "sanctions.name": "YARROWICK, Fendrel", "sanctions.weak": false, "sanctions.entry": "5", "sanctions.countries": "{}", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_country.entry": "embargo", "sanctions_embargo.entry": "embargo", "sanctions_mention.entry": null, "sanctions_embargo_unknown.entry": "country"}	3	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835312	\N	\N	[{"list": "opensanctions", "name": "Fendrel Yarrowik / FR", "rule": "sanctions", "entry": "5", "score": "0.975", "table": "risk_alert.sanctioned_names", "entity": "customer=1", "version": "8960b62bf3ab99bfe3ca6f4602c68c38", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "YARROWICK, Fendrel", "weak": false, "entry": "5", "edition": 2, "countries": [], "listed_at": "2027-01-08T15:46:57.134078+00:00", "main_name": "YARROWICK, Fendrel", "programmes": [], "birth_dates": [], "identifiers": [], "identifier_keys": []}, "explanation": "fendrel = fendrel, yarrowik ~ yarrowick", "listed_name": "YARROWICK, Fendrel"}]	{3052acfb3c3a1ee18dacd47b2c58069f}
40	13	remittances	2	customer=2	sanctions_embargo	2026-01-01 12:00:00+00	2027-01-08 15:46:59.421194+00	100	deny	critical	{sanctions_embargo}	[{"rule": "sanctions_embargo", "text": "the country is under an embargo", "points": 100, "decision": "deny"}]	{"sanctions.kind": null, "sanctions.list": null, "sanctions.name": null, "sanctions.weak": null, "sanctions.entry": null, "sanctions.countries": null, "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_country.entry": "embargo", "sanctions_embargo.entry": "embargo", "sanctions_mention.entry": null, "sanctions_embargo_unknown.entry": "country"}	3	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835312	\N	\N	[{"name": "Polar Supplies / AQ", "rule": "sanctions_embargo", "entry": "embargo", "score": "1.000", "table": "risk_alert.sanctions_cause", "entity": "customer=2", "version": "9c4a422e7d5b0f35172a43ac84785399", "reference": "sanctions_embargo", "attributes": {"name": "the embargoed countries", "entry": "embargo"}, "explanation": "exact match", "listed_name": "the embargoed countries"}]	{f5817096dbe84914d8480b08dcfe6534}
41	14	charges	e1	\N	large	2026-01-01 12:00:00+00	2027-01-08 15:46:59.552447+00	60	review	medium	{large}	[{"rule": "large", "text": "large", "points": 60}]	{}	3	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835322	\N	\N	\N	\N
43	16	wages	2	employer=2	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.026928+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 80000}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835340	800.0000000000000000	\N	\N	\N
44	16	wages	3	employer=3	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.027166+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 80000}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835340	800.0000000000000000	\N	\N	\N
45	16	wages	4	employer=4	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.027396+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 80000}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835340	800.0000000000000000	\N	\N	\N
47	16	wages	6	employer=6	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.027717+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 80000}	6	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835340	800.0000000000000000	\N	\N	\N
42	16	wages	1	employer=1	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.022169+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 80000}	6	investigating	bank	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835340	800.0000000000000000	\N	\N	\N
46	16	wages	5	employer=5	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.02756+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 80000}	6	resolved	\N	true_positive	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835340	800.0000000000000000	\N	\N	\N
50	18	bills	1	\N	large	2026-01-01 12:00:00+00	2027-01-08 15:47:00.652407+00	0	review	medium	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{}	3	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835386	800.00	\N	\N	\N
51	19	taps	2	tag=2	too_much	2026-01-01 12:00:00+00	2027-01-08 15:47:00.812544+00	0	deny	medium	{too_much}	[{"rule": "too_much", "text": "too_much", "points": 0, "decision": "deny"}]	{"spent": 5000.00}	1	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835396	\N	\N	\N	\N
52	21	swipes	2	wallet=5	casino	2026-01-01 12:00:00+00	2027-01-08 15:47:01.057063+00	0	deny	medium	{casino}	[{"rule": "casino", "text": "casino", "points": 0, "decision": "deny"}]	{"daily": 50.00}	4	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835409	50.00	\N	\N	\N
53	21	swipes	3	wallet=6	casino	2026-01-01 12:00:00+00	2027-01-08 15:47:01.057218+00	0	deny	medium	{casino}	[{"rule": "casino", "text": "casino", "points": 0, "decision": "deny"}]	{"daily": 50.00}	4	open	\N	\N	1	2026-01-01 12:00:00+00	\N	0	\N	1799423212835409	50.00	\N	\N	\N
\.


--
-- Data for Name: alert_change; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.alert_change (change_id, alert_id, changed_at, changed_by, action, note, old_status, new_status, assignee, outcome, event_key, old_score, new_score, old_decision, new_decision, old_severity, new_severity, feed_position) FROM stdin;
1	1	2027-01-08 15:46:55.097749+00	bank	acknowledged	\N	open	acknowledged	\N	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835053
2	1	2027-01-08 15:46:55.104227+00	bank	assigned	\N	acknowledged	investigating	bank	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835054
3	1	2027-01-08 15:46:55.107564+00	bank	noted	called the customer	investigating	investigating	\N	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835055
4	5	2027-01-08 15:46:55.111913+00	bank	resolved	he said so	open	resolved	\N	true_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835056
5	5	2027-01-08 15:46:55.46622+00	bank	snoozed	a known customer	resolved	resolved	\N	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835091
6	13	2027-01-08 15:46:56.036895+00	bank	resolved	closed with case 2	open	resolved	\N	true_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835156
7	14	2027-01-08 15:46:56.067276+00	bank	resolved	closed with case 3	open	resolved	\N	true_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835159
8	15	2027-01-08 15:46:56.103576+00	bank	resolved	\N	open	resolved	\N	false_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835162
9	24	2027-01-08 15:46:56.787044+00	bank	snoozed	waiting for the passport	open	open	\N	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835192
10	26	2027-01-08 15:46:57.104419+00	bank	cleared	QUILLEBRAND, Zorváth: another person	open	open	\N	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835207
11	26	2027-01-08 15:46:57.110529+00	bank	resolved	\N	open	resolved	\N	false_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835208
12	35	2027-01-08 15:46:58.907662+00	bank	approved	The customer has called.	open	open	\N	\N	5	\N	\N	\N	\N	\N	\N	1799423212835295
13	37	2027-01-08 15:46:58.925421+00	bank	approved	The customer has called.	open	open	\N	\N	7	\N	\N	\N	\N	\N	\N	1799423212835295
14	38	2027-01-08 15:46:58.937839+00	bank	approved	The customer has called.	open	open	\N	\N	8	\N	\N	\N	\N	\N	\N	1799423212835295
15	36	2027-01-08 15:46:58.955594+00	bank	denied	\N	open	open	\N	\N	6	\N	\N	\N	\N	\N	\N	1799423212835299
16	38	2027-01-08 15:46:58.962284+00	bank	resolved	\N	open	resolved	\N	true_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835301
17	37	2027-01-08 15:46:58.968676+00	bank	resolved	\N	open	resolved	\N	true_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835301
18	38	2027-01-08 15:46:58.982616+00	bank	reopened	\N	resolved	open	\N	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835302
19	42	2027-01-08 15:47:00.066551+00	bank	assigned	\N	open	investigating	bank	\N	\N	\N	\N	\N	\N	\N	\N	1799423212835350
20	44	2027-01-08 15:47:00.081646+00	bank	approved	\N	open	open	\N	\N	3	\N	\N	\N	\N	\N	\N	1799423212835351
21	45	2027-01-08 15:47:00.093843+00	bank	approved	\N	open	open	\N	\N	4	\N	\N	\N	\N	\N	\N	1799423212835351
22	46	2027-01-08 15:47:00.119524+00	bank	denied	The employer knows nothing of it.	open	open	\N	\N	5	\N	\N	\N	\N	\N	\N	1799423212835354
23	46	2027-01-08 15:47:00.12291+00	bank	resolved	The employer knows nothing of it.	open	resolved	\N	true_positive	\N	\N	\N	\N	\N	\N	\N	1799423212835354
24	49	2027-01-08 15:47:00.506141+00	bank	approved	\N	open	open	\N	\N	2	\N	\N	\N	\N	\N	\N	1799423212835379
\.


--
-- Data for Name: alert_deadline; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.alert_deadline (severity, within) FROM stdin;
\.


--
-- Data for Name: alert_event; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.alert_event (stream_id, event_key, alert_id, event_time, score, rules, replica_id, wait, decision, amount, pairs) FROM stdin;
1	1	1	2026-01-01 10:00:00+00	60	{large}	a1e0cf6a-cc79-11cb-e97b-e41d819371b2	0	review	\N	\N
1	2	2	2026-01-01 10:01:00+00	60	{large}	00e4faf5-fcc9-4997-27ef-03354bda5b44	0	review	\N	\N
1	4	3	2026-01-01 10:03:00+00	50	{velocity}	2c2ab7d1-9897-515a-0a58-1be447c502fd	0	review	\N	\N
1	7	3	2026-01-01 10:04:00+00	50	{velocity}	fc8d074f-54c5-1381-be69-3a49e01e80ec	0	review	\N	\N
1	5	4	2026-01-02 10:00:00+00	100	{stolen}	01df48ff-a5e0-5027-dfc8-6eaecbcb33ca	0	deny	\N	\N
2	(d1,"2026-01-01 00:03:00")	5	2026-01-01 00:03:00+00	70	{guessing}	eaa1cf6e-a3ca-61dc-bc3c-129129347faa	0	review	\N	\N
3	1001	6	2026-01-02 00:00:00+00	60	{latest}	148d0777-8cb5-c86a-8569-7590b0b394a3	0	review	\N	\N
5	1	7	2026-01-01 11:00:00+00	0	{much}	67d3118b-39dc-fff0-5feb-12b3cbf16f59	0	deny	300.00	\N
5	1	8	2026-01-01 11:00:00+00	60	{late}	6777a561-3adc-fff0-5feb-12b3cbf16f59	3600000000	review	300.00	\N
6	o2	9	2026-01-01 12:00:00+00	0	{daily_limit}	dce393b9-1076-dddc-f187-1432ef991055	0	deny	500.00	\N
6	o3	10	2026-01-01 12:00:00+00	60	{by_phone}	4f45d7fa-8237-ae66-0670-93780a67f3f0	0	review	10.00	\N
6	c21	11	2026-01-01 12:00:00+00	60	{large}	0277c498-f040-e55b-13be-02404ee84b3d	0	review	900.00	\N
6	c22	12	2026-01-01 12:00:00+00	60	{large}	0e03f4c8-7abd-4493-46e8-77c57359d28e	0	review	900.00	\N
6	c23	13	2026-01-01 12:00:00+00	60	{large}	dc33af43-08dc-f082-b464-1a27f0671dae	0	review	900.00	\N
6	c24	14	2026-01-01 12:00:00+00	60	{large}	aa8a439b-df7e-ce98-2717-dfbe6568a89f	0	review	900.00	\N
6	c25	15	2026-01-01 12:00:00+00	60	{large}	c6a1175f-6bd7-502a-d59b-b2c9b286c3c1	0	review	900.00	\N
6	c26	16	2026-01-01 12:00:00+00	60	{large}	81cc7467-695b-ad08-af3f-80331738a4f4	0	review	900.00	\N
7	1	17	2026-01-01 12:00:00+00	100	{sanctions}	c0cfe34d-feb8-a4cc-8b80-2e78b96527c0	-8732933280307328196	deny	\N	{cf3186c790a64640c70d811a96446e13}
7	2	18	2026-01-01 12:00:00+00	100	{sanctions}	a88b7818-4bac-00e7-090b-dd9dd57cb19c	-3907953507367568874	deny	\N	{a910d35ad91ce96e6630114e70bea1d5}
7	3	19	2026-01-01 12:00:00+00	100	{sanctions}	1e932a76-5bc7-7c8a-6bc2-0e1c947408b5	-3185391878838376071	deny	\N	{f2da58e65bd6c947b67e20ab2692297b}
7	4	20	2026-01-01 12:00:00+00	100	{sanctions}	45650cf3-2560-a542-b7a5-992516bd6bef	-853304103480852683	deny	\N	{273dae3a91c7faf1e2a9e3ee78228d0b}
7	5	21	2026-01-01 12:00:00+00	100	{sanctions}	3ac037bd-8724-1a7c-b1aa-a5a0b428d78c	-7174140951811813079	deny	\N	{44d13b96c12476b22a3d82b3f9cdc1b9}
7	6	22	2026-01-01 12:00:00+00	100	{sanctions}	99af49ad-044c-0109-9045-de83fb0f62a8	-3753090421347065559	deny	\N	{6ab79a0d5ca079e524566455e56ecba6}
7	7	23	2026-01-01 12:00:00+00	0	{sanctions_doubtful}	be85b417-8d1a-8490-97fd-3910dc1cbc21	0	review	\N	{baa67d5822cd0297df530f6777a108d9}
7	8	24	2026-01-01 12:00:00+00	0	{sanctions_doubtful}	4a039ddf-f357-43e8-1adf-e40289c59277	0	review	\N	{e44d41e26a558129c890f04cb64e7d4e}
8	1	25	2026-01-01 00:00:00+00	100	{sanctions}	aa49512d-6bfb-f6ff-20dd-ad9f2d97a84b	32197617090716	deny	\N	{79e8d12d9f939c224f4602597219c23f}
8	2	26	2026-01-01 00:00:00+00	100	{sanctions}	0dd5630e-42df-5139-014b-18d0d54b1028	32197617090716	deny	\N	{ba2d1a64c066d0d638f0890dd1559376}
6	m1	28	2026-01-01 12:00:00+00	60	{large}	fa5b0648-8292-64f7-de2c-b93ed1ae774d	0	review	900.00	\N
6	m2	29	2026-01-01 12:00:00+00	60	{large}	a4c7b5f6-a206-feb3-89ea-0757ce20f37d	0	review	900.00	\N
11	6	30	2026-01-01 12:00:00+00	0	{casino}	3af7f045-bdfb-2fd2-9045-de83fb0f62a8	-7703117037134468918	deny	20.00	\N
12	1	31	2026-01-01 12:00:00+00	0	{large}	8484cbf1-8a55-d645-8b80-2e78b96527c0	0	review	800.00	\N
12	2	32	2026-01-01 12:00:00+00	0	{large}	9251db95-4d83-3c1d-090b-dd9dd57cb19c	0	review	800.00	\N
12	3	33	2026-01-01 12:00:00+00	0	{large}	a5e9bde6-6490-b1b6-6bc2-0e1c947408b5	0	review	800.00	\N
12	4	34	2026-01-01 12:00:00+00	0	{large}	10666898-b5eb-7c4e-b7a5-992516bd6bef	0	review	800.00	\N
12	5	35	2026-01-01 12:00:00+00	0	{large}	112f8b36-b7cf-a9df-b1aa-a5a0b428d78c	0	review	800.00	\N
12	6	36	2026-01-01 12:00:00+00	0	{large}	70ce992b-dff3-163d-9045-de83fb0f62a8	0	review	800.00	\N
12	7	37	2026-01-01 12:00:00+00	0	{large}	be85b417-8d1a-8490-97fd-3910dc1cbc21	0	review	800.00	\N
12	8	38	2026-01-01 12:00:00+00	0	{large}	4a039ddf-f357-43e8-1adf-e40289c59277	0	review	800.00	\N
13	1	39	2026-01-01 12:00:00+00	100	{sanctions}	8484cbf1-8a55-d645-8b80-2e78b96527c0	0	deny	\N	{3052acfb3c3a1ee18dacd47b2c58069f}
13	2	40	2026-01-01 12:00:00+00	100	{sanctions_embargo}	9251db95-4d83-3c1d-090b-dd9dd57cb19c	0	deny	\N	{f5817096dbe84914d8480b08dcfe6534}
14	e1	41	2026-01-01 12:00:00+00	60	{large}	120b4aa9-9f76-cc04-7a11-5b502427ec59	0	review	\N	\N
16	1	42	2026-01-01 12:00:00+00	0	{large}	8484cbf1-8a55-d645-8b80-2e78b96527c0	0	review	800.0000000000000000	\N
16	2	43	2026-01-01 12:00:00+00	0	{large}	9251db95-4d83-3c1d-090b-dd9dd57cb19c	0	review	800.0000000000000000	\N
16	3	44	2026-01-01 12:00:00+00	0	{large}	a5e9bde6-6490-b1b6-6bc2-0e1c947408b5	0	review	800.0000000000000000	\N
16	4	45	2026-01-01 12:00:00+00	0	{large}	10666898-b5eb-7c4e-b7a5-992516bd6bef	0	review	800.0000000000000000	\N
16	5	46	2026-01-01 12:00:00+00	0	{large}	112f8b36-b7cf-a9df-b1aa-a5a0b428d78c	0	review	800.0000000000000000	\N
16	6	47	2026-01-01 12:00:00+00	0	{large}	70ce992b-dff3-163d-9045-de83fb0f62a8	0	review	800.0000000000000000	\N
16	7	48	2026-01-01 12:00:00+00	100	{daily,large}	be85b417-8d1a-8490-97fd-3910dc1cbc21	0	deny	1200.0000000000000000	\N
17	2	49	2026-01-01 12:00:00+00	0	{large}	7471711e-6264-d515-090b-dd9dd57cb19c	-533429077536268318	review	800.00	\N
18	1	50	2026-01-01 12:00:00+00	0	{large}	8484cbf1-8a55-d645-8b80-2e78b96527c0	0	review	800.00	\N
19	2	51	2026-01-01 12:00:00+00	0	{too_much}	9251db95-4d83-3c1d-090b-dd9dd57cb19c	0	deny	\N	\N
21	2	52	2026-01-01 12:00:00+00	0	{casino}	9251db95-4d83-3c1d-090b-dd9dd57cb19c	0	deny	50.00	\N
21	3	53	2026-01-01 12:00:00+00	0	{casino}	a5e9bde6-6490-b1b6-6bc2-0e1c947408b5	0	deny	50.00	\N
24	1	54	2026-01-01 12:00:00+00	70	{barred,alike}	8484cbf1-8a55-d645-8b80-2e78b96527c0	0	review	\N	{57a191b1ae08b4687a1dba346a608736}
\.


--
-- Data for Name: alert_range; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.alert_range (number, node, retired) FROM stdin;
\.


--
-- Data for Name: api_key; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.api_key (hash, name, role, expires, created_by, created_at, revoked_by, revoked_at) FROM stdin;
\\x39dc12bc8572b620f3a7c779b4586d46e5532b09e84350bdaa5f6210a76dffbe	shop	bank	\N	bank	2027-01-08 15:46:55.906482+00	bank	2027-01-08 15:46:55.914517+00
\\xf052b2f98f1d6829c6da0813b5161529e692eb3aecd5fc8ffa77d23f4a176947	shop	bank	2100-01-01 00:00:00+00	bank	2027-01-08 15:46:55.915633+00	\N	\N
\\x527426ac2cf10889451178b688966633e448280052c938db88067f493f5a42a4	trial	bank	2026-01-01 00:00:00+00	bank	2027-01-08 15:46:55.915633+00	\N	\N
\\x585e91c6caf256bea021606a86443d76a442aa2b0041570970a90287a280f7ec	partner	-	\N	postgres	2027-01-08 15:46:55.926473+00	\N	\N
\.


--
-- Data for Name: audit_entry; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.audit_entry (entry_id, changed_at, changed_by, kind, object, action, detail) FROM stdin;
1	2027-01-08 15:46:55.409204+00	bank	screen	withdrawals	added	BEFORE INSERT ON public.withdrawals FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('score', 'decision', 'on_deny=skip', 'concurrency=serial')
2	2027-01-08 15:46:55.761461+00	bank	screen	orders	added	BEFORE INSERT ON public.orders FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'concurrency=serial', 'on_failure=closed', 'result_column=risk')
3	2027-01-08 15:46:56.325131+00	bank	sanctions	opensanctions	loaded	5 names: 5 added, 0 changed, 0 delisted
4	2027-01-08 15:46:56.390226+00	bank	screen	wires	added	BEFORE INSERT ON public.wires FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'on_failure=closed')
5	2027-01-08 15:46:57.143344+00	bank	sanctions	opensanctions	loaded by force	5 names: 1 added, 1 changed, 1 delisted
6	2027-01-08 15:46:58.328258+00	bank	screen	spendings	added	BEFORE INSERT ON public.spendings FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=pending')
8	2027-01-08 15:46:58.529377+00	bank	screen	spendings	changed	BEFORE INSERT ON public.spendings FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'concurrency=pending')
9	2027-01-08 15:46:58.685094+00	bank	screen	payouts	added	BEFORE INSERT OR UPDATE ON public.payouts FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'updates=true')
10	2027-01-08 15:46:59.050013+00	bank	screen	remittances	added	BEFORE INSERT ON public.remittances FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_failure=closed')
11	2027-01-08 15:46:59.537886+00	bank	screen	charges	added	BEFORE INSERT ON public.charges FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'result_column=risk')
12	2027-01-08 15:46:59.871122+00	bank	screen	wages	added	BEFORE INSERT OR UPDATE ON public.wages FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=pending', 'updates=true')
14	2027-01-08 15:46:59.924668+00	bank	screen	wages	changed	BEFORE INSERT OR UPDATE ON public.wages FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_deny=error', 'concurrency=pending', 'updates=true')
15	2027-01-08 15:47:00.341093+00	bank	screen	moves	added	BEFORE INSERT ON public.moves FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=pending')
17	2027-01-08 15:47:00.37341+00	bank	screen	moves	changed	BEFORE INSERT OR UPDATE ON public.moves FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=pending', 'updates=true')
18	2027-01-08 15:47:00.567623+00	bank	screen	bills	added	BEFORE INSERT ON public.bills FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision')
20	2027-01-08 15:47:00.603922+00	bank	screen	bills	changed	BEFORE INSERT OR UPDATE ON public.bills FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'updates=true')
21	2027-01-08 15:47:00.788957+00	bank	screen	taps	added	BEFORE INSERT ON public.taps FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision')
22	2027-01-08 15:47:00.797286+00	bank	screen	tolls	added	BEFORE INSERT ON public.tolls FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '')
23	2027-01-08 15:47:00.942182+00	bank	screen	swipes	added	BEFORE INSERT ON public.swipes FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision')
25	2027-01-08 15:47:01.900337+00	bank	screen	parcels	added	BEFORE INSERT ON public.parcels FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_failure=closed')
\.


--
-- Data for Name: audit_sample; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.audit_sample (stream_id, share) FROM stdin;
\.


--
-- Data for Name: case_alert; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.case_alert (case_id, alert_id, node, removed) FROM stdin;
1	11	node_a	f
1	12	\N	t
2	13	node_a	f
3	14	node_a	f
4	15	node_a	f
\.


--
-- Data for Name: case_change; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.case_change (change_id, case_id, changed_at, changed_by, action, detail, note) FROM stdin;
1	1	2027-01-08 15:46:55.974836+00	bank	opened	\N	Large orders
2	1	2027-01-08 15:46:55.976742+00	bank	added alerts	11	\N
3	1	2027-01-08 15:46:55.994161+00	bank	added alerts	12	\N
4	1	2027-01-08 15:46:56.003921+00	bank	removed alert	12	\N
5	1	2027-01-08 15:46:56.007909+00	bank	noted	\N	Asked the shop.\nNo answer yet.
6	2	2027-01-08 15:46:56.019266+00	bank	opened	\N	Reported orders
7	2	2027-01-08 15:46:56.019941+00	bank	added alerts	13	\N
8	2	2027-01-08 15:46:56.040183+00	bank	closed	reported	Filed today.
9	2	2027-01-08 15:46:56.042129+00	bank	set external id	\N	REPORT-0042
10	3	2027-01-08 15:46:56.055281+00	bank	opened	\N	Reported long ago
11	3	2027-01-08 15:46:56.055961+00	bank	added alerts	14	\N
12	3	2027-01-08 15:46:56.068857+00	bank	closed	reported	\N
13	3	2027-01-08 15:46:56.076655+00	bank	lifted hold	\N	The retention period is over.
14	4	2027-01-08 15:46:56.086417+00	bank	opened	\N	\N
15	4	2027-01-08 15:46:56.08702+00	bank	added alerts	15	\N
16	4	2027-01-08 15:46:56.105532+00	bank	closed	false_positive	\N
17	5	2027-01-08 15:47:01.564329+00	bank	opened	\N	A copied card
18	5	2027-01-08 15:47:01.565734+00	bank	added party	wallet	7
19	5	2027-01-08 15:47:01.575904+00	bank	added payment	swipes	4
\.


--
-- Data for Name: case_file; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.case_file (case_id, title, first_alert, stream, entity, assignee, external_id, opened_at, open_since, outcome, closed_at, held) FROM stdin;
1	Large orders	11	orders	card=21	bank	\N	2027-01-08 15:46:55.974023+00	2027-01-08 15:46:55.974023+00	\N	\N	f
2	Reported orders	13	orders	card=23	bank	REPORT-0042	2027-01-08 15:46:56.01909+00	2027-01-08 15:46:56.01909+00	reported	2027-01-08 15:46:56.039933+00	t
3	Reported long ago	14	orders	card=24	bank	\N	2027-01-08 15:46:56.055115+00	2027-01-08 15:46:56.055115+00	reported	2027-01-08 15:46:56.068718+00	f
4	(forgotten)	15	orders	\N	bank	\N	2027-01-08 15:46:56.082214+00	2027-01-08 15:46:56.082214+00	false_positive	2027-01-08 15:46:56.105394+00	f
5	A copied card	0		wallet=7	bank	\N	2027-01-08 15:47:01.564134+00	2027-01-08 15:47:01.564134+00	\N	\N	f
\.


--
-- Data for Name: case_subject; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.case_subject (case_id, is_party, name, value) FROM stdin;
5	t	wallet	7
5	f	swipes	4
\.


--
-- Data for Name: clearance; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.clearance (clearance_id, stream_id, reference, name, entity, entity_hash, version, pending, stream, list, entry, listed_name, alert_id, refused_id, event_key, event_time, reason, cleared_by, cleared_login, cleared_at, approved_by, approved_at, withdrawn_by, withdrawn_at, withdrawn_for) FROM stdin;
1	7	sanctions	Zorvath Quillebrand	customer=1	\N	e7f1e599e2d54769a2fddb5039061663	f	wires	opensanctions	1	QUILLEBRAND, Zorváth	\N	2	1	2026-01-01 12:00:00+00	a namesake	bank	bank	2027-01-08 15:46:56.794176+00	\N	\N	\N	\N	\N
3	7	sanctions	Marnoque Shipping	\N	\N	307a08a694b507278f2f19a567152555	f	wires	opensanctions	2	MARNOQUE SHIPPING CO.	\N	6	5	2026-01-01 12:00:00+00	a namesake	bank	bank	2027-01-08 15:46:56.805231+00	\N	\N	\N	\N	\N
4	7	sanctions	Ilvane Tressomir	customer=6	\N	40a9e129b3f14a894fdfe613a8bd03c9	f	wires	opensanctions	3	TRESSOMIR, Ilvane	\N	7	6	2026-01-01 12:00:00+00	a namesake	bank	bank	2027-01-08 15:46:56.811505+00	\N	\N	\N	\N	\N
2	7	sanctions	Zorvath Quillebrand	customer=2	\N	e7f1e599e2d54769a2fddb5039061663	f	wires	opensanctions	1	QUILLEBRAND, Zorváth	\N	3	2	2026-01-01 12:00:00+00	a namesake	bank	bank	2027-01-08 15:46:56.803199+00	\N	\N	bank	2027-01-08 15:46:56.814447+00	the passport was forged
5	7	sanctions	Zorvath Quillebrand	customer=3	\N	e7f1e599e2d54769a2fddb5039061663	t	wires	opensanctions	1	QUILLEBRAND, Zorváth	\N	4	3	2026-01-01 12:00:00+00	probably a namesake	bank	bank	2027-01-08 15:46:56.824485+00	\N	\N	\N	\N	\N
6	7	sanctions	Zorvath Quillebrand	customer=4	\N	e7f1e599e2d54769a2fddb5039061663	f	wires	opensanctions	1	QUILLEBRAND, Zorváth	\N	5	4	2026-01-01 12:00:00+00	probably a namesake	bank	bank	2027-01-08 15:46:56.826135+00	postgres	2027-01-08 15:46:56.83609+00	\N	\N	\N
7	8	sanctions	Zorvath Quillebrand	id=2	\N	e7f1e599e2d54769a2fddb5039061663	f	clients	opensanctions	1	QUILLEBRAND, Zorváth	26	\N	2	2026-01-01 00:00:00+00	another person	bank	bank	2027-01-08 15:46:57.104346+00	\N	\N	\N	\N	\N
\.


--
-- Data for Name: cluster_stream; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.cluster_stream (stream_id, scope, distributed_by, owners, capture_trigger, members, removed) FROM stdin;
\.


--
-- Data for Name: confirmed_event; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.confirmed_event (stream_id, event_time, key_digest, confirmed_at, withdrawn_at) FROM stdin;
2	2026-01-01 00:03:00+00	\\xa95ef7e99c49b3254f926381983984bbf8b3c7ad42ccae96a30a3bb5fa5ab2a7	2027-01-08 15:46:55.114926+00	\N
6	2026-01-01 12:00:00+00	\\x0b5000b1e9479ad1a8271295bc977bbf8362cd109ee18999c2ff8d3095438b6c	2027-01-08 15:46:56.0375+00	\N
6	2026-01-01 12:00:00+00	\\x601c218b06bd8acf858fae088f77b00c4bd04c67966215229cf838a692889f5c	2027-01-08 15:46:56.067558+00	\N
12	2026-01-01 12:00:00+00	\\xe7f6c011776e8db7cd330b54174fd76f7d0216b612387a5ffcfb81e6f0919683	2027-01-08 15:46:58.956042+00	\N
12	2026-01-01 12:00:00+00	\\x7902699be42c8a8e46fbbb4501726517e86b22c56a189f7625a6da49081b2451	2027-01-08 15:46:58.96889+00	\N
12	2026-01-01 12:00:00+00	\\x2c624232cdd221771294dfbb310aca000a0df6ac8b66b696d90ef06fdefb64a3	2027-01-08 15:46:58.966647+00	2027-01-08 15:46:58.977459+00
16	2026-01-01 12:00:00+00	\\xef2d127de37b942baad06145e54b0c619a1f22327b2ebbcfbec78f5564afe39d	2027-01-08 15:47:00.119994+00	\N
21	2026-01-01 12:00:00+00	\\x4b227777d4dd1fc61c6f884f48641d02b4d121d3fd328cb08b5531fcacdabf8a	2027-01-08 15:47:01.508229+00	\N
\.


--
-- Data for Name: delivery; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.delivery (delivery_id, destination_id, alert_id, raised_at, happened_at, event, severity, decision, score, urgent, status, attempts, created_at, next_attempt_at, lease, leased_until, first_failed_at, finished_at, last_error, compare_at, reached) FROM stdin;
1	44b10b43-4022-40a9-a54a-83785380b1e9	28	2027-01-08 15:46:57.974212+00	2027-01-08 15:46:57.974212+00	raised	medium	review	60	f	delivered	1	2027-01-08 15:46:58.02582+00	2027-01-08 15:46:58.022708+00	\N	\N	\N	2027-01-08 15:46:58.045375+00	left@bank.example is refused	\N	\N
2	44b10b43-4022-40a9-a54a-83785380b1e9	29	2027-01-08 15:46:58.054966+00	2027-01-08 15:46:58.054966+00	raised	medium	review	60	f	pending	1	2027-01-08 15:46:58.066268+00	2027-01-08 15:47:01.885458+00	\N	\N	2027-01-08 15:46:58.080016+00	\N	a mailbox is full	\N	first@bank.example
\.


--
-- Data for Name: destination; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.destination (destination_id, name, kind, streams, rules, severities, events, urgent, group_wait, group_interval, retry_wait, retry_for, feed_cursor, sender_seen_at, disabled, paused_until, last_message_at, failures, delivered, last_success_at, last_error, last_error_at, created_at, recipient_refused) FROM stdin;
44b10b43-4022-40a9-a54a-83785380b1e9	desk	email	{orders}	\N	\N	{raised}	{critical}	00:00:00	00:00:00	00:00:05	3 days	1799423212835238	2027-01-08 15:46:58.080016+00	f	\N	2027-01-08 15:46:58.078576+00	0	1	2027-01-08 15:46:58.045375+00	a mailbox is full	2027-01-08 15:46:58.080016+00	2027-01-08 15:46:57.962522+00	t
\.


--
-- Data for Name: erasure; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.erasure (erasure_id, stream, entity_column, erased_at, erased_by, removed) FROM stdin;
1	orders	card	2027-01-08 15:46:56.252636+00	bank	3
\.


--
-- Data for Name: feature; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.feature (feature_id, stream_id, name, entity, lookup, function, value, filter, within, include_current, result_type, owner, created_at, counts, since, delay, source_id, last, entity_sql, lookup_sql) FROM stdin;
1	1	card_n	{card_id}	{card_id}	count	\N	\N	01:00:00	t	bigint	bank	2027-01-08 15:46:54.78333+00	stored	\N	\N	\N	\N	\N	\N
2	1	card_sum	{card_id}	{card_id}	sum	amount	amount > (0)::numeric	30 days	t	numeric	bank	2027-01-08 15:46:54.803251+00	stored	\N	\N	\N	\N	\N	\N
3	1	last_merchant	{card_id}	{card_id}	lag	merchant	\N	1 day	t	text	bank	2027-01-08 15:46:54.814636+00	stored	\N	\N	\N	\N	\N	\N
4	2	failed	{device}	{device}	count	\N	NOT ok	00:10:00	t	bigint	bank	2027-01-08 15:46:54.95154+00	stored	\N	\N	\N	\N	\N	\N
5	3	n	{shop}	{shop}	count	\N	\N	30 days	t	bigint	postgres	2027-01-08 15:46:55.199552+00	stored	\N	\N	\N	\N	\N	\N
6	3	total	{shop}	{shop}	sum	amount	\N	30 days	t	bigint	postgres	2027-01-08 15:46:55.215365+00	stored	\N	\N	\N	\N	\N	\N
7	4	sum_1d	{account}	{account}	sum	amount	\N	1 day	t	numeric	bank	2027-01-08 15:46:55.325417+00	stored	\N	\N	\N	\N	\N	\N
8	4	refused_1d	{account}	{account}	count	\N	\N	1 day	t	bigint	bank	2027-01-08 15:46:55.339324+00	refused	\N	\N	\N	\N	\N	\N
10	5	withdrawn	{account}	{account}	sum	amount	\N	1 day	t	numeric	bank	2027-01-08 15:46:55.594397+00	stored	\N	\N	4	\N	\N	\N
9	5	usd_1d	{account}	{account}	sum	amount * fx.usd	\N	1 day	t	numeric	bank	2027-01-08 15:46:55.574618+00	stored	\N	\N	\N	\N	\N	\N
11	6	spent_1d	{card}	{card}	sum	amount	((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)	1 day	t	numeric	bank	2027-01-08 15:46:55.774626+00	stored	\N	\N	\N	\N	\N	\N
12	11	daily	{card}	{card}	sum	amount	amount > (0)::numeric	1 day	t	numeric	bank	2027-01-08 15:46:58.246639+00	stored	\N	\N	\N	\N	\N	\N
13	11	two_a_day	{card}	{card}	count	\N	(NOT voided) IS NOT FALSE	1 day	t	bigint	bank	2027-01-08 15:46:58.338566+00	stored	day in Europe/Berlin	\N	\N	\N	\N	\N
14	11	trial	{card}	{card}	sum	amount	amount > (0)::numeric	01:00:00	t	numeric	bank	2027-01-08 15:46:58.402763+00	stored	\N	\N	\N	\N	\N	\N
15	12	daily	{account}	{account}	sum	amount	(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)	1 day	t	numeric	bank	2027-01-08 15:46:58.694633+00	stored	\N	\N	\N	\N	\N	\N
16	12	payee_frauds	{payee}	{payee}	count	\N	\N	30 days	t	bigint	bank	2027-01-08 15:46:58.751275+00	confirmed	\N	\N	\N	\N	\N	\N
18	16	daily	{employer}	{employer}	sum	cents	(cents > 0) AND (NOT (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE))) AND ((decision IS DISTINCT FROM 'deny'::text) OR (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))	1 day	t	bigint	bank	2027-01-08 15:46:59.90662+00	stored	\N	\N	\N	\N	\N	\N
19	17	daily	{payer.owner,payer.currency}	{payer.owner,payer.currency}	sum	amount	amount > (0)::numeric	1 day	t	numeric	bank	2027-01-08 15:47:00.265056+00	stored	\N	\N	\N	\N	payer.owner, payer.currency	payer.owner, payer.currency
20	19	spent	{tag}	{tag}	sum	amount	\N	1 day	t	numeric	bank	2027-01-08 15:47:00.725501+00	stored	\N	\N	\N	\N	\N	\N
21	20	spent	{tag}	{tag}	sum	amount	\N	1 day	t	numeric	bank	2027-01-08 15:47:00.725501+00	stored	\N	\N	\N	\N	\N	\N
22	21	daily	{wallet}	{wallet}	sum	amount	(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)	1 day	t	numeric	bank	2027-01-08 15:47:00.954491+00	stored	\N	\N	\N	\N	\N	\N
24	22	daily	{card}	{card}	sum	amount	amount > (0)::numeric	1 day	t	numeric	bank	2027-01-08 15:47:01.751583+00	stored	\N	\N	\N	\N	\N	\N
\.


--
-- Data for Name: fence; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.fence (key_type, key, token, seen_at) FROM stdin;
text	account:42	7	2027-01-08 15:46:55.05566+00
\.


--
-- Data for Name: followed; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.followed (relation, since, left_out, differs_in, labels, gone_labels, write_back) FROM stdin;
public.copies	2026-01-01 00:00:00+00	\N	\N	\N	\N	\N
public.bookings	2026-01-01 00:00:00+00	{pan}	\N	{web,call}	{phone}	verdict
\.


--
-- Data for Name: known_table; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.known_table (stream_id, relation, names, had_rows, screen, subscriptions, dropped_at, fed_by, gap, keys) FROM stdin;
1	public.payments	{public.payments}	f	\N	0	\N	{}	\N	{"{payment_id}"}
2	public.logins	{public.logins}	f	\N	0	\N	{}	\N	{"{at,device}"}
3	public.sales	{public.sales}	f	\N	0	\N	{}	\N	{"{id}"}
4	public.withdrawals	{public.withdrawals}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('score', 'decision', 'on_deny=skip', 'concurrency=serial')"}	0	\N	{}	\N	{"{id}"}
5	public.transfers	{public.transfers}	f	\N	0	\N	{}	\N	{"{id}"}
5	public.rates	{public.rates}	t	\N	0	\N	{}	\N	{"{currency,since}"}
6	public.orders	{public.orders}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'concurrency=serial', 'on_failure=closed', 'result_column=risk')"}	0	\N	{}	\N	{"{id}"}
7	public.wires	{public.wires}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'on_failure=closed')"}	0	\N	{}	\N	{"{id}"}
7	risk_alert.sanctioned_names	{risk_alert.sanctioned_names}	t	\N	0	\N	{}	\N	{"{entry,list,listed_at,name}"}
7	risk_alert.sanctions_cause	{risk_alert.sanctions_cause}	t	\N	0	\N	{}	\N	{"{entry}"}
8	public.clients	{public.clients}	f	\N	0	\N	{}	\N	{"{id}"}
8	risk_alert.sanctioned_names	{risk_alert.sanctioned_names}	t	\N	0	\N	{}	\N	{"{entry,list,listed_at,name}"}
8	risk_alert.sanctions_cause	{risk_alert.sanctions_cause}	t	\N	0	\N	{}	\N	{"{entry}"}
9	public.refunds	{public.refunds}	f	\N	0	\N	{}	\N	{"{id}"}
10	public.copies	{public.copies}	f	\N	0	\N	{}	\N	{"{id}"}
11	public.holders	{public.holders}	t	\N	0	\N	{}	\N	{"{card}"}
20	public.tolls	{public.tolls}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '')"}	0	\N	{}	\N	{"{id}"}
17	public.moves	{public.moves}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=pending', 'updates=true')"}	0	\N	{}	\N	{"{id}"}
11	public.spendings	{public.spendings}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'concurrency=pending')"}	0	\N	{}	\N	{"{id}"}
12	public.payouts	{public.payouts}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'updates=true')"}	0	\N	{}	\N	{"{id}"}
13	public.remittances	{public.remittances}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_failure=closed')"}	0	\N	{}	\N	{"{id}"}
13	risk_alert.sanctioned_names	{risk_alert.sanctioned_names}	t	\N	0	\N	{}	\N	{"{entry,list,listed_at,name}"}
13	risk_alert.sanctions_cause	{risk_alert.sanctions_cause}	t	\N	0	\N	{}	\N	{"{entry}"}
14	public.charges	{public.charges}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'result_column=risk')"}	0	\N	{}	\N	{"{id}"}
15	public.bookings	{public.bookings}	f	\N	0	\N	{}	\N	{"{id}"}
16	public.wages	{public.wages}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_deny=error', 'concurrency=pending', 'updates=true')"}	0	\N	{}	\N	{"{id}"}
17	public.purses	{public.purses}	t	\N	0	\N	{}	\N	{"{id}"}
21	public.swipes	{public.swipes}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision')"}	0	\N	{}	\N	{"{id}"}
22	public.topups	{public.topups}	f	\N	0	\N	{}	\N	{"{id}"}
18	public.bills	{public.bills}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'updates=true')"}	0	\N	{}	\N	{"{id}"}
19	public.taps	{public.taps}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision')"}	0	\N	{}	\N	{"{id}"}
23	public.parcels	{public.parcels}	f	{"CREATE TRIGGER risk_alert_screen BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_failure=closed')"}	0	\N	{}	\N	{"{id}"}
23	risk_alert.sanctioned_names	{risk_alert.sanctioned_names}	t	\N	0	\N	{}	\N	{"{entry,list,listed_at,name}"}
23	risk_alert.sanctions_cause	{risk_alert.sanctions_cause}	t	\N	0	\N	{}	\N	{"{entry}"}
24	public.guests	{public.guests}	f	\N	0	\N	{}	\N	{"{id}"}
24	public.barred	{public.barred}	t	\N	0	\N	{}	\N	{"{name}"}
\.


--
-- Data for Name: legal_hold; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.legal_hold (alert_id, case_id, held_at, held_by, events, amount, event_list) FROM stdin;
13	2	2027-01-08 15:46:56.035741+00	bank	1	900.00	[{"rules": "large", "score": 60, "decision": "review", "event_key": "c23", "event_time": "2026-01-01T12:00:00+00:00", "event_amount": 900.00}]
\.


--
-- Data for Name: list; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.list (list_id, name, owner, created_at, modified) FROM stdin;
1	stolen cards	bank	2027-01-08 15:46:54.834683+00	f
2	countries	bank	2027-01-08 15:46:55.034699+00	f
3	closed_shops	bank	2027-01-08 15:46:57.230408+00	f
4	risky_shops	bank	2027-01-08 15:46:57.230408+00	f
5	embargoed	bank	2027-01-08 15:46:59.090634+00	f
\.


--
-- Data for Name: list_deletion; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.list_deletion (list_id, deleted_at) FROM stdin;
3	2027-01-08 15:46:57.269323+00
4	2027-01-08 15:46:57.269323+00
\.


--
-- Data for Name: list_entry; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.list_entry (list_id, value, expires, note, added_by, added_at) FROM stdin;
1	13	\N	reported by phone	bank	2027-01-08 15:46:54.843242+00
2	DE	\N	\N	bank	2027-01-08 15:46:55.045762+00
1	14	2100-01-01 00:00:00+00	\N	bank	2027-01-08 15:46:55.437565+00
5	AQ	\N	\N	bank	2027-01-08 15:46:59.090634+00
\.


--
-- Data for Name: list_epoch; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.list_epoch (name, epoch, dropped, epoch_role) FROM stdin;
countries	2	f	bank
\.


--
-- Data for Name: list_grant; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.list_grant (list_id, grantee, granted_by, granted_at) FROM stdin;
\.


--
-- Data for Name: list_past; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.list_past (list, value, expires, note, added_by, added_at, ended_at, removed_by) FROM stdin;
stolen cards	14	2030-01-01 00:00:00+00	\N	bank	2027-01-08 15:46:54.850407+00	2027-01-08 15:46:55.437565+00	\N
risky_shops	kiosk	\N	\N	bank	2027-01-08 15:46:57.230408+00	2027-01-08 15:46:57.269323+00	bank
closed_shops	kiosk	\N	\N	bank	2027-01-08 15:46:57.230408+00	2027-01-08 15:46:57.269323+00	bank
\.


--
-- Data for Name: list_past_since; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.list_past_since (since) FROM stdin;
2027-01-08 15:46:52.528067+00
\.


--
-- Data for Name: model; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.model (model_id, stream_id, name, version, status, inputs, owner, digest, loaded_at) FROM stdin;
1	4	by_amount	1	active	{amount}	bank	c1a86578303a4636a003e8b30d3e0800c3318dd757fd92c40ab30e500b7f009a	2027-01-08 15:46:55.36443+00
2	4	by_amount	2	shadow	{amount,sum_1d}	bank	e07e35a64f93cf504bdfda3093f7aa616ff7609ad8704725f2e57a79761b63a9	2027-01-08 15:46:55.387865+00
\.


--
-- Data for Name: model_file; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.model_file (stream_id, digest, content, format, inputs, names, trees) FROM stdin;
4	c1a86578303a4636a003e8b30d3e0800c3318dd757fd92c40ab30e500b7f009a	{"features": ["amount"], "coef": {"amount": 0.1}, "intercept": -70}	logistic	1	{amount}	0
4	e07e35a64f93cf504bdfda3093f7aa616ff7609ad8704725f2e57a79761b63a9	{"features": ["amount", "sum_1d"], "coef": {"amount": 0.01, "sum_1d": 0.01}, "intercept": -9}	logistic	2	{amount,sum_1d}	0
\.


--
-- Data for Name: once; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.once (key, called_at) FROM stdin;
\.


--
-- Data for Name: party_action; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.party_action (action, stream, subject, parts, maximum, began_at, until, terms, used_at, note, made_at, made_by, made_login, decided_at, decided_by, action_id) FROM stdin;
limit	swipes	daily	{1}	3000	2025-12-31 23:59:58.613516+00	\N	\N	\N	A new kitchen.	2027-01-08 15:47:01.095538+00	bank	bank	\N	\N	97c599cc-ff45-4bce-a0ef-dfb4917be3e3
block	\N	wallet	{2}	\N	2025-12-31 23:59:58.682344+00	\N	\N	\N	It was stolen.	2027-01-08 15:47:01.164366+00	bank	bank	\N	\N	8836cd17-3f64-429d-b15f-3d735115e649
block	\N	wallet	{3}	\N	2025-12-31 23:59:58.737784+00	\N	\N	\N	It was stolen.	2027-01-08 15:47:01.219806+00	bank	bank	\N	\N	689e55ab-57bd-4b81-966c-05ce52c69fe3
unblock	\N	wallet	{3}	\N	2025-12-31 23:59:58.796726+00	\N	\N	\N	It was found again.	2027-01-08 15:47:01.278748+00	bank	bank	\N	\N	dbb09df6-214c-4755-868c-1c2ec069b0fb
trust	\N	wallet	{4}	\N	2025-12-31 23:59:58.864125+00	\N	\N	\N	A collector.	2027-01-08 15:47:01.346147+00	bank	bank	\N	\N	94482c01-16ef-4638-99ce-975c47759f29
pass	swipes	swipes	{2}	\N	2025-12-31 23:59:58.957339+00	2100-01-01 00:00:00+00	{"shop": "casino", "amount": 50.00, "wallet": 5}	\N	Confirmed by phone.	2027-01-08 15:47:01.439361+00	bank	bank	\N	\N	1efe4316-c7d4-4199-ab6e-31920e830559
pass	swipes	swipes	{3}	\N	2025-12-31 23:59:58.999448+00	2100-01-01 00:00:00+00	{"shop": "casino", "amount": 50.00, "wallet": 6}	2027-01-08 15:47:01.489003+00	Confirmed by phone.	2027-01-08 15:47:01.48147+00	bank	bank	\N	\N	9f71f591-c8f7-46a0-8b17-84b10a73a910
fraud	swipes	swipes	{4}	\N	2025-12-31 23:59:59.025169+00	\N	\N	\N	The customer did not make it.	2027-01-08 15:47:01.507192+00	bank	bank	\N	\N	53a31dea-19b8-4936-a41a-391d51e00cdd
note	\N	wallet	{7}	\N	2025-12-31 23:59:59.042653+00	\N	\N	\N	Gets a new card.	2027-01-08 15:47:01.524675+00	bank	bank	\N	\N	474d2730-a1ba-4428-8ec7-890fccf1a20b
block	\N	wallet	{8}	\N	\N	\N	\N	\N	It may be stolen.	2027-01-08 15:47:01.589628+00	bank	bank	\N	\N	8aa6a576-946a-4e12-bd23-90e60350f809
\.


--
-- Data for Name: proposal; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.proposal (proposal_id, stream_id, stream, change, note, base, definition, proposed_by, proposed_login, proposed_at, approved, decided_by, decided_at, version, reason, screens, from_time, to_time) FROM stdin;
1	6	orders	SELECT risk_alert.alter_rule('orders', 'large', points => 70)	too lenient	{"key": ["id"], "rules": [{"name": "by_phone", "owner": "bank", "entity": "lower(email)", "points": 60, "reason": "ordered by {(lower(email))}", "status": "active", "severity": "medium", "condition": "channel = 'call'::public.channel"}, {"name": "daily_limit", "owner": "bank", "points": 0, "reason": "{spent_1d} in a day", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent_1d > (1000)::numeric"}, {"name": "large", "owner": "bank", "points": 60, "reason": "large", "status": "active", "severity": "medium", "condition": "amount > (800)::numeric"}], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [{"name": "spent_1d", "owner": "bank", "entity": ["card"], "filter": "((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	{"key": ["id"], "rules": [{"name": "by_phone", "owner": "bank", "entity": "lower(email)", "points": 60, "reason": "ordered by {(lower(email))}", "status": "active", "severity": "medium", "condition": "channel = 'call'::public.channel"}, {"name": "daily_limit", "owner": "bank", "points": 0, "reason": "{spent_1d} in a day", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent_1d > (1000)::numeric"}, {"name": "large", "owner": "bank", "points": 70, "reason": "large", "status": "active", "severity": "medium", "condition": "amount > (800)::numeric"}], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [{"name": "spent_1d", "owner": "bank", "entity": ["card"], "filter": "((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	bank	bank	2027-01-08 15:46:55.887532+00	\N	\N	\N	\N	\N	\N	2026-01-01 00:00:00+00	2026-01-02 00:00:00+00
\.


--
-- Data for Name: reference; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.reference (reference_id, stream_id, name, relation, match, order_by, valid_from, owner, created_at, comparison) FROM stdin;
1	5	fx	public.rates	fx.currency = event.currency	\N	since	bank	2027-01-08 15:46:55.556657+00	\N
2	7	sanctions	risk_alert.sanctioned_names	(risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.8)::double precision)) OR risk_alert.birth_date_agrees((event.born)::timestamp without time zone, sanctions.birth_dates)) AND risk_alert.part_of_hit(concat_ws(', '::text, NULLIF((to_jsonb(event.born) #>> '{}'::text[]), ''::text))) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)	risk_alert.birth_date_agrees((event.born)::timestamp without time zone, sanctions.birth_dates) IS FALSE, (NOT sanctions.weak) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.payee, sanctions.name, 3) DESC	\N	bank	2027-01-08 15:46:56.398573+00	{"field": "name", "operand": "event.payee", "version": "3", "function": "name_score", "threshold": "0.7"}
3	7	sanctions_script	risk_alert.sanctions_cause	(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.payee, sanctions_script.name)	\N	\N	bank	2027-01-08 15:46:56.398573+00	\N
4	7	sanctions_part	risk_alert.sanctioned_names	(risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.7)::double precision) AND (sanctions_part.delisted_at IS NULL) AND ((NOT sanctions_part.weak) OR ((sanctions_part.kind = 'organisation'::text) AND (sanctions_part.name ~~ '% %'::text) AND (risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, sanctions_part.kind, 'name'::text) <> 'none'::text)	sanctions_part.name <> sanctions_part.main_name	\N	bank	2027-01-08 15:46:56.398573+00	{"part": "part", "field": "name", "operand": "NULLIF(risk_alert.name_part(event.payee), event.payee)", "version": "3", "function": "name_score", "threshold": "0.7"}
5	7	sanctions_word	risk_alert.sanctioned_names	(sanctions_word.rare_words && risk_alert.rare_words(risk_alert.name_part(event.payee))) AND (sanctions_word.delisted_at IS NULL) AND (sanctions_word.rare_words <@ risk_alert.rare_words(risk_alert.name_part(event.payee))) AND ((risk_alert.name_score(risk_alert.name_part(event.payee), sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(risk_alert.name_part(event.payee), sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(risk_alert.name_part(event.payee)) <@ risk_alert.rare_words(sanctions_word.name, true)))	sanctions_word.name <> sanctions_word.main_name	\N	bank	2027-01-08 15:46:56.398573+00	{"part": "word", "operand": "risk_alert.name_part(event.payee)", "function": "rare_words"}
6	7	sanctions_dismissed	risk_alert.sanctioned_names	(risk_alert.name_score(event.payee, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)	sanctions_dismissed.name <> sanctions_dismissed.main_name	\N	bank	2027-01-08 15:46:56.398573+00	{"part": "dismissed", "field": "name", "operand": "event.payee", "version": "3", "function": "name_score", "threshold": "0.7"}
7	7	sanctions_mention	risk_alert.sanctioned_names	(sanctions_mention.identifier_keys && risk_alert.identifiers_in(event.payee)) AND (sanctions_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.payee, sanctions_mention.main_name)	sanctions_mention.name <> sanctions_mention.main_name	\N	bank	2027-01-08 15:46:56.398573+00	{"part": "mention"}
8	7	sanctions_identifier	risk_alert.sanctioned_names	(sanctions_identifier.identifier_keys && risk_alert.identifier_forms(event.bic)) AND (sanctions_identifier.delisted_at IS NULL) AND risk_alert.part_of_hit(event.bic, sanctions_identifier.main_name) AND risk_alert.part_of_hit(concat_ws(', '::text, event.payee, NULLIF((to_jsonb(event.born) #>> '{}'::text[]), ''::text)))	sanctions_identifier.name <> sanctions_identifier.main_name	\N	bank	2027-01-08 15:46:56.398573+00	{"operand": "event.bic", "function": "identifier_forms"}
9	8	sanctions	risk_alert.sanctioned_names	(risk_alert.name_score(event.name, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND risk_alert.rescan_on_load() AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.name, sanctions.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(event.name, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)	(NOT sanctions.weak) AND (risk_alert.name_grade(event.name, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.name, sanctions.name, 3) DESC	\N	bank	2027-01-08 15:46:56.898668+00	{"field": "name", "operand": "event.name", "version": "3", "function": "name_score", "threshold": "0.7"}
10	8	sanctions_script	risk_alert.sanctions_cause	(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.name, sanctions_script.name) AND risk_alert.rescan_on_load()	\N	\N	bank	2027-01-08 15:46:56.898668+00	\N
11	8	sanctions_word	risk_alert.sanctioned_names	(sanctions_word.rare_words && risk_alert.rare_words(event.name)) AND (sanctions_word.delisted_at IS NULL) AND risk_alert.rescan_on_load() AND (sanctions_word.rare_words <@ risk_alert.rare_words(event.name)) AND ((risk_alert.name_score(event.name, sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(event.name, sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(event.name) <@ risk_alert.rare_words(sanctions_word.name, true)))	sanctions_word.name <> sanctions_word.main_name	\N	bank	2027-01-08 15:46:56.898668+00	{"part": "word", "operand": "event.name", "function": "rare_words"}
12	8	sanctions_dismissed	risk_alert.sanctioned_names	(risk_alert.name_score(event.name, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)	sanctions_dismissed.name <> sanctions_dismissed.main_name	\N	bank	2027-01-08 15:46:56.898668+00	{"part": "dismissed", "field": "name", "operand": "event.name", "version": "3", "function": "name_score", "threshold": "0.7"}
13	11	holder	public.holders	holder.card = event.card	\N	\N	bank	2027-01-08 15:46:58.222919+00	\N
14	13	sanctions	risk_alert.sanctioned_names	(risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.8)::double precision))) AND risk_alert.part_of_hit(concat_ws(', '::text, NULLIF(event.country, ''::text))) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)	risk_alert.country_agrees(event.country, sanctions.countries) IS FALSE, (NOT sanctions.weak) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.payee, sanctions.name, 3) DESC	\N	bank	2027-01-08 15:46:59.102403+00	{"field": "name", "operand": "event.payee", "version": "3", "function": "name_score", "threshold": "0.7"}
15	13	sanctions_script	risk_alert.sanctions_cause	(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.payee, sanctions_script.name)	\N	\N	bank	2027-01-08 15:46:59.102403+00	\N
16	13	sanctions_part	risk_alert.sanctioned_names	(risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.7)::double precision) AND (sanctions_part.delisted_at IS NULL) AND ((NOT sanctions_part.weak) OR ((sanctions_part.kind = 'organisation'::text) AND (sanctions_part.name ~~ '% %'::text) AND (risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, sanctions_part.kind, 'name'::text) <> 'none'::text)	sanctions_part.name <> sanctions_part.main_name	\N	bank	2027-01-08 15:46:59.102403+00	{"part": "part", "field": "name", "operand": "NULLIF(risk_alert.name_part(event.payee), event.payee)", "version": "3", "function": "name_score", "threshold": "0.7"}
17	13	sanctions_word	risk_alert.sanctioned_names	(sanctions_word.rare_words && risk_alert.rare_words(risk_alert.name_part(event.payee))) AND (sanctions_word.delisted_at IS NULL) AND (sanctions_word.rare_words <@ risk_alert.rare_words(risk_alert.name_part(event.payee))) AND ((risk_alert.name_score(risk_alert.name_part(event.payee), sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(risk_alert.name_part(event.payee), sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(risk_alert.name_part(event.payee)) <@ risk_alert.rare_words(sanctions_word.name, true)))	sanctions_word.name <> sanctions_word.main_name	\N	bank	2027-01-08 15:46:59.102403+00	{"part": "word", "operand": "risk_alert.name_part(event.payee)", "function": "rare_words"}
18	13	sanctions_dismissed	risk_alert.sanctioned_names	(risk_alert.name_score(event.payee, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)	sanctions_dismissed.name <> sanctions_dismissed.main_name	\N	bank	2027-01-08 15:46:59.102403+00	{"part": "dismissed", "field": "name", "operand": "event.payee", "version": "3", "function": "name_score", "threshold": "0.7"}
19	13	sanctions_mention	risk_alert.sanctioned_names	(sanctions_mention.identifier_keys && risk_alert.identifiers_in(event.payee)) AND (sanctions_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.payee, sanctions_mention.main_name)	sanctions_mention.name <> sanctions_mention.main_name	\N	bank	2027-01-08 15:46:59.102403+00	{"part": "mention"}
20	13	sanctions_embargo	risk_alert.sanctions_cause	(sanctions_embargo.entry = 'embargo'::text) AND risk_alert.part_of_hit(concat_ws(', '::text, NULLIF(event.payee, ''::text), NULL::text), sanctions_embargo.name) AND risk_alert.part_of_hit(event.country, sanctions_embargo.name)	\N	\N	bank	2027-01-08 15:46:59.102403+00	\N
21	13	sanctions_embargo_unknown	risk_alert.sanctions_cause	(sanctions_embargo_unknown.entry = 'country'::text) AND risk_alert.part_of_hit(event.payee, sanctions_embargo_unknown.name) AND risk_alert.part_of_hit(event.country, sanctions_embargo_unknown.name)	\N	\N	bank	2027-01-08 15:46:59.102403+00	\N
22	13	sanctions_country	risk_alert.sanctions_cause	(sanctions_country.entry = 'embargo'::text) AND risk_alert.part_of_hit(event.payee, sanctions_country.name)	\N	\N	bank	2027-01-08 15:46:59.102403+00	\N
23	17	payer	public.purses	payer.id = event.from_purse	\N	\N	bank	2027-01-08 15:47:00.23054+00	\N
24	23	sanctions	risk_alert.sanctioned_names	(risk_alert.name_score(event.recipient, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.recipient, sanctions.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(event.recipient, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)	(NOT sanctions.weak) AND (risk_alert.name_grade(event.recipient, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.recipient, sanctions.name, 3) DESC	\N	bank	2027-01-08 15:47:01.914638+00	{"field": "name", "operand": "event.recipient", "version": "3", "function": "name_score", "threshold": "0.7"}
25	23	sanctions_script	risk_alert.sanctions_cause	(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.recipient, sanctions_script.name)	\N	\N	bank	2027-01-08 15:47:01.914638+00	\N
26	23	sanctions_part	risk_alert.sanctioned_names	(risk_alert.name_score(NULLIF(risk_alert.name_part(event.recipient), event.recipient), sanctions_part.name, 3) >= (0.7)::double precision) AND (sanctions_part.delisted_at IS NULL) AND ((NOT sanctions_part.weak) OR ((sanctions_part.kind = 'organisation'::text) AND (sanctions_part.name ~~ '% %'::text) AND (risk_alert.name_score(NULLIF(risk_alert.name_part(event.recipient), event.recipient), sanctions_part.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(NULLIF(risk_alert.name_part(event.recipient), event.recipient), sanctions_part.name, sanctions_part.kind, 'name'::text) <> 'none'::text)	sanctions_part.name <> sanctions_part.main_name	\N	bank	2027-01-08 15:47:01.914638+00	{"part": "part", "field": "name", "operand": "NULLIF(risk_alert.name_part(event.recipient), event.recipient)", "version": "3", "function": "name_score", "threshold": "0.7"}
27	23	sanctions_word	risk_alert.sanctioned_names	(sanctions_word.rare_words && risk_alert.rare_words(risk_alert.name_part(event.recipient))) AND (sanctions_word.delisted_at IS NULL) AND (sanctions_word.rare_words <@ risk_alert.rare_words(risk_alert.name_part(event.recipient))) AND ((risk_alert.name_score(risk_alert.name_part(event.recipient), sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(risk_alert.name_part(event.recipient), sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(risk_alert.name_part(event.recipient)) <@ risk_alert.rare_words(sanctions_word.name, true)))	sanctions_word.name <> sanctions_word.main_name	\N	bank	2027-01-08 15:47:01.914638+00	{"part": "word", "operand": "risk_alert.name_part(event.recipient)", "function": "rare_words"}
28	23	sanctions_dismissed	risk_alert.sanctioned_names	(risk_alert.name_score(event.recipient, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)	sanctions_dismissed.name <> sanctions_dismissed.main_name	\N	bank	2027-01-08 15:47:01.914638+00	{"part": "dismissed", "field": "name", "operand": "event.recipient", "version": "3", "function": "name_score", "threshold": "0.7"}
29	23	sanctions_mention	risk_alert.sanctioned_names	(sanctions_mention.identifier_keys && risk_alert.identifiers_in(event.recipient)) AND (sanctions_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.recipient, sanctions_mention.main_name)	sanctions_mention.name <> sanctions_mention.main_name	\N	bank	2027-01-08 15:47:01.914638+00	{"part": "mention"}
30	23	sanctions_address	risk_alert.sanctioned_names	(risk_alert.name_score_in_text(event.address, sanctions_address.name) >= (0.7)::double precision) AND (sanctions_address.delisted_at IS NULL) AND (NOT sanctions_address.weak) AND ((sanctions_address.kind IS DISTINCT FROM 'vessel'::text) OR (sanctions_address.name ~~ '% %'::text) OR (risk_alert.name_score_in_text(event.address, sanctions_address.name) = (1)::double precision)) AND (risk_alert.name_grade(event.address, sanctions_address.name, sanctions_address.kind, 'address'::text) <> 'none'::text)	risk_alert.name_score_in_text(event.address, sanctions_address.name) DESC	\N	bank	2027-01-08 15:47:01.914638+00	{"field": "address", "operand": "event.address", "function": "name_score_in_text", "threshold": "0.7"}
31	23	sanctions_address_script	risk_alert.sanctions_cause	(sanctions_address_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.address, sanctions_address_script.name)	\N	\N	bank	2027-01-08 15:47:01.914638+00	\N
32	23	sanctions_address_dismissed	risk_alert.sanctioned_names	(risk_alert.name_score_in_text(event.address, sanctions_address_dismissed.name) >= (0.7)::double precision) AND (sanctions_address_dismissed.delisted_at IS NULL) AND (NOT sanctions_address_dismissed.weak)	sanctions_address_dismissed.name <> sanctions_address_dismissed.main_name	\N	bank	2027-01-08 15:47:01.914638+00	{"part": "dismissed", "field": "text", "operand": "event.address", "function": "name_score_in_text", "threshold": "0.7"}
33	23	sanctions_address_mention	risk_alert.sanctioned_names	(sanctions_address_mention.identifier_keys && risk_alert.identifiers_in(event.address)) AND (sanctions_address_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.address, sanctions_address_mention.main_name)	sanctions_address_mention.name <> sanctions_address_mention.main_name	\N	bank	2027-01-08 15:47:01.914638+00	{"part": "mention"}
34	24	bar	public.barred	risk_alert.name_score(event.name, bar.name) >= (0.7)::double precision	risk_alert.name_score(event.name, bar.name) DESC	\N	bank	2027-01-08 15:47:02.365859+00	\N
\.


--
-- Data for Name: refused_event; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.refused_event (refused_id, stream_id, stream, event_key, entity, event_time, refused_at, score, rules, reasons, features, event, error, role, application_name, rule_set_version, hits) FROM stdin;
1	4	withdrawals	2	account=1	2026-01-01 10:01:00+00	2027-01-08 15:46:55.43215+00	100	{daily_limit}	[{"rule": "daily_limit", "text": "1100.00 in a day", "points": 100}]	{"sum_1d": 1100.00, "by_amount": 0.0000000020611536181902037}	{"at": "2026-01-01T10:01:00+00:00", "id": 2, "amount": 500.00, "account": 1}	\N	postgres	psql	6	\N
2	7	wires	1	customer=1	2026-01-01 12:00:00+00	2027-01-08 15:46:56.683578+00	100	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 1, "bic": null, "born": null, "payee": "Zorvath Quillebrand", "customer": 1}	\N	bank	psql	2	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=1", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]
3	7	wires	2	customer=2	2026-01-01 12:00:00+00	2027-01-08 15:46:56.703381+00	100	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 2, "bic": null, "born": null, "payee": "Zorvath Quillebrand", "customer": 2}	\N	bank	psql	2	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=2", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]
4	7	wires	3	customer=3	2026-01-01 12:00:00+00	2027-01-08 15:46:56.711266+00	100	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 3, "bic": null, "born": null, "payee": "Zorvath Quillebrand", "customer": 3}	\N	bank	psql	2	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=3", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]
5	7	wires	4	customer=4	2026-01-01 12:00:00+00	2027-01-08 15:46:56.717051+00	100	{sanctions}	[{"rule": "sanctions", "text": "name like QUILLEBRAND, Zorváth, entry 1 of list opensanctions (name score 1.000: zorvath = zorvath, quillebrand = quillebrand)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "QUILLEBRAND, Zorváth", "sanctions.entry": "1", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1961-05-17}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 4, "bic": null, "born": null, "payee": "Zorvath Quillebrand", "customer": 4}	\N	bank	psql	2	[{"list": "opensanctions", "name": "Zorvath Quillebrand", "rule": "sanctions", "entry": "1", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=4", "version": "e7f1e599e2d54769a2fddb5039061663", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "QUILLEBRAND, Zorváth", "weak": false, "entry": "1", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "QUILLEBRAND, Zorváth", "programmes": [], "birth_dates": ["1961-05-17"], "identifiers": ["identifier: 751234567"], "identifier_keys": ["751234567"]}, "explanation": "zorvath = zorvath, quillebrand = quillebrand", "listed_name": "QUILLEBRAND, Zorváth"}]
6	7	wires	5	customer=5	2026-01-01 12:00:00+00	2027-01-08 15:46:56.724247+00	100	{sanctions}	[{"rule": "sanctions", "text": "name like MARNOQUE SHIPPING CO., entry 2 of list opensanctions (name score 0.989: marnoque = marnoque, shipping = shipping; unmatched: co)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "MARNOQUE SHIPPING CO.", "sanctions.entry": "2", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 5, "bic": null, "born": null, "payee": "Marnoque Shipping", "customer": 5}	\N	bank	psql	2	[{"list": "opensanctions", "name": "Marnoque Shipping", "rule": "sanctions", "entry": "2", "score": "0.989", "table": "risk_alert.sanctioned_names", "entity": "customer=5", "version": "307a08a694b507278f2f19a567152555", "reference": "sanctions", "attributes": {"kind": "organisation", "list": "opensanctions", "name": "MARNOQUE SHIPPING CO.", "weak": false, "entry": "2", "edition": 1, "countries": ["PA"], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "ODDVARSK LINE", "programmes": [], "rare_words": ["marnoku"], "birth_dates": [], "identifiers": ["identifier: ODVAPAPA"], "identifier_keys": ["ODVAPAPA"]}, "explanation": "marnoque = marnoque, shipping = shipping; unmatched: co", "listed_name": "MARNOQUE SHIPPING CO."}]
7	7	wires	6	customer=6	2026-01-01 12:00:00+00	2027-01-08 15:46:56.7318+00	100	{sanctions}	[{"rule": "sanctions", "text": "name like TRESSOMIR, Ilvane, entry 3 of list opensanctions (name score 1.000: ilvane = ilvane, tressomir = tressomir)", "points": 100, "decision": "deny"}]	{"sanctions.list": "opensanctions", "sanctions.name": "TRESSOMIR, Ilvane", "sanctions.entry": "3", "sanctions_part.list": null, "sanctions_part.name": null, "sanctions_word.list": null, "sanctions_word.name": null, "sanctions_part.entry": null, "sanctions_word.entry": null, "sanctions.birth_dates": "{1970-01-02}", "sanctions_mention.list": null, "sanctions_mention.name": null, "sanctions_script.entry": "script", "sanctions_mention.entry": null, "sanctions_identifier.list": null, "sanctions_identifier.name": null, "sanctions_identifier.entry": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 6, "bic": null, "born": null, "payee": "Ilvane Tressomir", "customer": 6}	\N	bank	psql	2	[{"list": "opensanctions", "name": "Ilvane Tressomir", "rule": "sanctions", "entry": "3", "score": "1.000", "table": "risk_alert.sanctioned_names", "entity": "customer=6", "version": "40a9e129b3f14a894fdfe613a8bd03c9", "reference": "sanctions", "attributes": {"kind": "person", "list": "opensanctions", "name": "TRESSOMIR, Ilvane", "weak": false, "entry": "3", "edition": 1, "countries": [], "listed_at": "2027-01-08T15:46:56.31117+00:00", "main_name": "TRESSOMIR, Ilvane", "programmes": [], "birth_dates": ["1970-01-02"], "identifiers": [], "identifier_keys": []}, "explanation": "ilvane = ilvane, tressomir = tressomir", "listed_name": "TRESSOMIR, Ilvane"}]
8	11	spendings	5	card=1	2026-01-01 12:00:00+00	2027-01-08 15:46:58.54693+00	100	{daily}	[{"rule": "daily", "text": "1100.00 is over the limit of 1000", "points": 100, "decision": "deny"}]	{"daily": 1100.00, "two_a_day": 2, "holder.daily_limit": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 5, "card": 1, "shop": "kiosk", "amount": 500.00, "voided": false}	\N	bank	psql	6	\N
9	11	spendings	6	card=4	2026-01-01 12:00:00+00	2027-01-08 15:46:58.547072+00	0	{casino}	[{"rule": "casino", "text": "20.00 at a casino", "points": 0, "decision": "deny"}]	{"daily": 20.00, "two_a_day": 1, "holder.daily_limit": null}	{"at": "2026-01-01T12:00:00+00:00", "id": 6, "card": 4, "shop": "casino", "amount": 20.00, "voided": false}	\N	bank	psql	6	\N
10	17	moves	2	\N	2026-01-01 12:00:00+00	2027-01-08 15:47:00.48439+00	0	{large}	[{"rule": "large", "text": "large", "points": 0, "decision": "review"}]	{"daily": 900.00, "payer.owner": 7, "payer.currency": "EUR"}	{"at": "2026-01-01T12:00:00+00:00", "id": 2, "amount": 800.00, "to_purse": 3, "from_purse": 2}	\N	bank	psql	6	\N
\.


--
-- Data for Name: renamed_column; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.renamed_column (stream, former_name, column_name, renamed_at) FROM stdin;
transfers	sum	amount	2027-01-08 15:46:55.679253+00
\.


--
-- Data for Name: renamed_member; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.renamed_member (object, former_name, latest_name, renamed_at) FROM stdin;
public.channel	phone	call	2027-01-08 15:46:55.864709+00
\.


--
-- Data for Name: rescore; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.rescore (stream_id, columns) FROM stdin;
7	{bic,born,customer,payee}
8	{name}
13	{country,customer,payee}
23	{address,recipient,sender}
\.


--
-- Data for Name: review; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.review (stream_id, event_id, event_key, event_time, state, waiting_since, deadline, on_timeout, due_at, decided_by, decided_at, change_id, revision, unfinished, obstacle, error, wait, terms, in_force_until, parties, claimed_by, claimed_at, skipped_by, skipped_at, send_at) FROM stdin;
12	5	5	2026-01-01 12:00:00+00	approved	2027-01-08 15:46:58.870013+00	2027-01-09 15:46:58.870013+00	deny	\N	bank	2027-01-08 15:46:58.907662+00	12	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
12	7	7	2026-01-01 12:00:00+00	approved	2027-01-08 15:46:58.87488+00	2027-01-09 15:46:58.87488+00	deny	\N	bank	2027-01-08 15:46:58.925421+00	13	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
12	8	8	2026-01-01 12:00:00+00	approved	2027-01-08 15:46:58.87515+00	2027-01-09 15:46:58.87515+00	deny	\N	bank	2027-01-08 15:46:58.937839+00	14	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
12	6	6	2026-01-01 12:00:00+00	denied	2027-01-08 15:46:58.87024+00	2027-01-09 15:46:58.87024+00	deny	\N	bank	2027-01-08 15:46:58.955594+00	15	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
16	3	3	2026-01-01 12:00:00+00	approved	2027-01-08 15:47:00.027275+00	2027-01-08 19:47:00.027275+00	deny	\N	bank	2027-01-08 15:47:00.081646+00	20	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
16	4	4	2026-01-01 12:00:00+00	approved	2027-01-08 15:47:00.027481+00	2027-01-08 19:47:00.027481+00	deny	\N	bank	2027-01-08 15:47:00.093843+00	21	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
16	5	5	2026-01-01 12:00:00+00	denied	2027-01-08 15:47:00.027636+00	2027-01-08 19:47:00.027636+00	deny	\N	bank	2027-01-08 15:47:00.119524+00	22	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
16	6	6	2026-01-01 12:00:00+00	voided	2027-01-08 15:47:00.027796+00	2027-01-08 19:47:00.027796+00	deny	\N	\N	2027-01-08 15:47:00.131391+00	\N	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
16	2	2	2026-01-01 12:00:00+00	waiting	2027-01-08 15:47:00.027064+00	2100-01-01 00:00:00+00	deny	2100-01-01 00:00:00+00	\N	\N	\N	0	0	\N	\N	0	\N	\N	\N	\N	\N	{bank}	2027-01-08 15:47:00.067599+00	\N
12	1	1	2026-01-01 12:00:00+00	waiting	2027-01-08 15:46:58.837139+00	2100-01-01 00:00:00+00	approve	2100-01-01 00:00:00+00	\N	\N	\N	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
12	2	2	2026-01-01 12:00:00+00	waiting	2027-01-08 15:46:58.869195+00	2100-01-01 00:00:00+00	deny	2100-01-01 00:00:00+00	\N	\N	\N	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
12	3	3	2026-01-01 12:00:00+00	waiting	2027-01-08 15:46:58.869532+00	2100-01-01 00:00:00+00	deny	2100-01-01 00:00:00+00	\N	\N	\N	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
12	4	4	2026-01-01 12:00:00+00	waiting	2027-01-08 15:46:58.869777+00	2100-01-01 00:00:00+00	deny	2100-01-01 00:00:00+00	\N	\N	\N	0	0	\N	\N	0	\N	\N	\N	\N	\N	\N	\N	\N
17	2	2	2026-01-01 12:00:00+00	approved	2027-01-08 15:47:00.491129+00	2027-01-08 19:47:00.491129+00	deny	\N	bank	2027-01-08 15:47:00.506141+00	24	0	0	\N	\N	-533429077536268318	\\x24a37c9b8da695a321156966ebbafb529da7a19a5a14e30d375ca87bb4fc8818	2100-01-01 00:00:00+00	\N	\N	\N	\N	\N	\N
16	1	1	2026-01-01 12:00:00+00	waiting	2027-01-08 15:47:00.026519+00	2100-01-01 00:00:00+00	deny	2100-01-01 00:00:00+00	\N	\N	\N	0	0	\N	\N	0	\N	\N	\N	bank	2100-01-01 00:00:00+00	\N	\N	\N
\.


--
-- Data for Name: rule; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.rule (rule_id, stream_id, name, condition, points, severity, reason, status, owner, suspended_at, suspended_for, created_at, suspended_for_plain, breaker, usual_since, tripped_at, rollout, decision, priority, wait, entity, former_condition, former_points, former_owner, former_suspended, entity_sql, alert_on_refusal, kind) FROM stdin;
1	1	large	amount > (1000)::numeric	60	high	{amount} at {merchant}	active	bank	\N	\N	2027-01-08 15:46:54.86265+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
2	1	stolen	risk_alert.in_list('stolen cards'::text, card_id)	100	critical	stolen	active	bank	\N	\N	2027-01-08 15:46:54.882522+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
3	1	velocity	(card_n > 3) AND (merchant IS DISTINCT FROM last_merchant)	50	medium	card {card_id}: {card_n} payments, {card_sum} in all	active	bank	\N	\N	2027-01-08 15:46:54.891934+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
5	2	guessing	failed > 2	70	medium	guessing	active	bank	\N	\N	2027-01-08 15:46:54.970663+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
4	1	small	amount < (1)::numeric	5	medium	small	shadow	bank	\N	\N	2027-01-08 15:46:54.903751+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
6	3	latest	id > 1000	60	medium	latest	active	postgres	\N	\N	2027-01-08 15:46:55.234623+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
8	4	by_amount	by_amount > (0)::double precision	60	medium	by_amount	active	bank	\N	\N	2027-01-08 15:46:55.36443+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
7	4	daily_limit	sum_1d > (1000)::numeric	100	medium	{sum_1d} in a day	active	bank	\N	\N	2027-01-08 15:46:55.354479+00	\N	50	2027-01-08 15:46:55.443993+00	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
19	7	sanctions_dismissed	(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_part.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()	0	high	resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit	shadow	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
9	5	much	(usd_1d + withdrawn) > (1000)::numeric	0	medium	{usd_1d} at {fx.usd}	active	bank	\N	\N	2027-01-08 15:46:55.611884+00	\N	\N	\N	\N	100	deny	0	\N	{account,currency}	\N	\N	\N	f	\N	\N	\N
10	5	late	amount > (150)::numeric	60	medium	late	active	bank	\N	\N	2027-01-08 15:46:55.628153+00	\N	\N	\N	\N	100	\N	0	01:00:00	\N	\N	\N	\N	f	\N	\N	\N
11	6	daily_limit	spent_1d > (1000)::numeric	0	medium	{spent_1d} in a day	active	bank	\N	\N	2027-01-08 15:46:55.7904+00	\N	\N	\N	\N	100	deny	0	\N	\N	\N	\N	\N	f	\N	\N	\N
12	6	large	amount > (800)::numeric	60	medium	large	active	bank	\N	\N	2027-01-08 15:46:55.800453+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
20	7	sanctions_mention	(sanctions_mention.entry IS NOT NULL) AND risk_alert.at_least()	0	high	mentions an identifier of {sanctions_mention.name}, entry {sanctions_mention.entry} of list {sanctions_mention.list}	active	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
13	6	by_phone	channel = 'call'::public.channel	60	medium	ordered by {(lower(email))}	active	bank	\N	\N	2027-01-08 15:46:55.814623+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	lower(email)	\N	\N
14	7	sanctions	(sanctions.entry IS NOT NULL) AND (NOT (risk_alert.birth_date_agrees((born)::timestamp without time zone, sanctions.birth_dates) IS FALSE))	100	critical	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}	active	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
15	7	sanctions_doubtful	(sanctions.entry IS NOT NULL) AND (risk_alert.birth_date_agrees((born)::timestamp without time zone, sanctions.birth_dates) IS FALSE) AND risk_alert.at_least()	0	medium	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}, but the date of birth or the country differs	active	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
16	7	sanctions_script	(risk_alert.name_is_comparable(payee) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()	0	medium	the name is missing, or cannot be compared with the sanctions lists	active	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	t	\N
17	7	sanctions_part	(sanctions_part.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND risk_alert.at_least()	0	high	name like {sanctions_part.name}, entry {sanctions_part.entry} of list {sanctions_part.list}	active	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
18	7	sanctions_word	(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()	0	high	has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}	active	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
21	7	sanctions_identifier	sanctions_identifier.entry IS NOT NULL	100	critical	identifier of {sanctions_identifier.name}, entry {sanctions_identifier.entry} of list {sanctions_identifier.list}	active	bank	\N	\N	2027-01-08 15:46:56.398573+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
28	9	risky_shops	risk_alert.in_list('risky_shops'::text, shop)	50	medium	risky_shops	active	bank	\N	\N	2027-01-08 15:46:57.230408+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
29	11	daily	risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => COALESCE(holder.daily_limit, (1000)::numeric), filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))	100	high	{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN (COALESCE(holder.daily_limit, (1000)::numeric) IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', COALESCE(holder.daily_limit, (1000)::numeric)) END)}	active	bank	\N	\N	2027-01-08 15:46:58.246639+00	\N	\N	\N	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
23	8	sanctions_possible	(sanctions.entry IS NOT NULL) AND (NOT ((NOT sanctions.weak) AND (risk_alert.name_grade(name, sanctions.name, sanctions.kind) = 'certain'::text))) AND risk_alert.at_least()	0	high	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}	active	bank	\N	\N	2027-01-08 15:46:56.898668+00	\N	\N	\N	\N	100	review	1000	\N	{id}	\N	\N	\N	f	\N	t	certain hit
22	8	sanctions	(sanctions.entry IS NOT NULL) AND (((NOT sanctions.weak) AND (risk_alert.name_grade(name, sanctions.name, sanctions.kind) = 'certain'::text)) IS NOT FALSE)	100	critical	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}	active	bank	\N	\N	2027-01-08 15:46:56.898668+00	\N	\N	2027-01-08 15:46:56.937078+00	\N	100	deny	1000	\N	{id}	\N	\N	\N	f	\N	\N	certain hit
30	11	two_a_day	risk_alert.over_limit(used => (COALESCE(two_a_day, (0)::bigint))::numeric, maximum => (2)::numeric, filter => ((NOT voided) IS NOT FALSE), adds => true, complete => (ROW(card) IS NOT NULL))	100	high	{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN ((2)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(two_a_day, (0)::bigint), ' is over the limit of ', (2)::numeric) END)}	active	bank	\N	\N	2027-01-08 15:46:58.338566+00	\N	\N	\N	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
24	8	sanctions_script	(risk_alert.name_is_comparable(name) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()	0	medium	the name is missing, or cannot be compared with the sanctions lists	active	bank	\N	\N	2027-01-08 15:46:56.898668+00	\N	\N	\N	\N	100	review	1000	\N	{id}	\N	\N	\N	f	\N	t	\N
31	11	trial	risk_alert.over_limit(used => COALESCE(trial, (0)::numeric), maximum => (1)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))	100	high	{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(trial, (0)::numeric), ' is over the limit of ', (1)::numeric) END)}	shadow	bank	\N	\N	2027-01-08 15:46:58.402763+00	\N	\N	\N	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
25	8	sanctions_word	(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()	0	high	has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}	active	bank	\N	\N	2027-01-08 15:46:56.898668+00	\N	\N	\N	\N	100	review	1000	\N	{id}	\N	\N	\N	f	\N	\N	\N
26	8	sanctions_dismissed	(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()	0	high	resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit	shadow	bank	\N	\N	2027-01-08 15:46:56.898668+00	\N	\N	\N	\N	100	review	1000	\N	{id}	\N	\N	\N	f	\N	\N	\N
27	9	closed_shops	risk_alert.in_list('closed_shops'::text, shop)	50	medium	closed_shops	active	bank	\N	\N	2027-01-08 15:46:57.230408+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
34	12	daily	risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(account, amount) IS NOT NULL))	100	high	{(CASE WHEN (NOT (ROW(account) IS NOT NULL)) THEN 'account is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}	active	bank	\N	\N	2027-01-08 15:46:58.694633+00	\N	\N	\N	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
32	11	casino	shop = 'casino'::text	0	medium	{amount} at a {shop}	active	bank	\N	\N	2027-01-08 15:46:58.470785+00	\N	\N	\N	\N	100	deny	0	\N	\N	\N	\N	\N	f	\N	t	\N
33	12	large	amount > (500)::numeric	0	medium	large	active	bank	\N	\N	2027-01-08 15:46:58.654539+00	\N	\N	\N	\N	100	review	0	\N	\N	\N	\N	\N	f	\N	\N	\N
35	12	after_fraud	payee_frauds > 0	0	medium	after_fraud	active	bank	\N	\N	2027-01-08 15:46:58.77587+00	\N	\N	\N	\N	100	review	0	\N	\N	\N	\N	\N	f	\N	\N	\N
37	13	sanctions_doubtful	(sanctions.entry IS NOT NULL) AND (risk_alert.country_agrees(country, sanctions.countries) IS FALSE) AND risk_alert.at_least()	0	medium	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}, but the date of birth or the country differs	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
38	13	sanctions_possible	(sanctions.entry IS NOT NULL) AND (NOT (risk_alert.country_agrees(country, sanctions.countries) IS FALSE)) AND (NOT ((NOT sanctions.weak) AND (risk_alert.name_grade(payee, sanctions.name, sanctions.kind) = 'certain'::text))) AND risk_alert.at_least()	0	high	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	t	certain hit
36	13	sanctions	(sanctions.entry IS NOT NULL) AND (NOT (risk_alert.country_agrees(country, sanctions.countries) IS FALSE)) AND (((NOT sanctions.weak) AND (risk_alert.name_grade(payee, sanctions.name, sanctions.kind) = 'certain'::text)) IS NOT FALSE)	100	critical	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	2027-01-08 15:46:59.158588+00	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	certain hit
39	13	sanctions_script	(risk_alert.name_is_comparable(payee) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()	0	medium	the name is missing, or cannot be compared with the sanctions lists	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	t	\N
40	13	sanctions_part	(sanctions_part.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND risk_alert.at_least()	0	high	name like {sanctions_part.name}, entry {sanctions_part.entry} of list {sanctions_part.list}	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
41	13	sanctions_word	(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()	0	high	has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
42	13	sanctions_dismissed	(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_part.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()	0	high	resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit	shadow	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
43	13	sanctions_mention	(sanctions_mention.entry IS NOT NULL) AND risk_alert.at_least()	0	high	mentions an identifier of {sanctions_mention.name}, entry {sanctions_mention.entry} of list {sanctions_mention.list}	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
44	13	sanctions_embargo	risk_alert.in_list('embargoed'::text, risk_alert.country_code(country)) AND (sanctions_embargo.entry IS NOT NULL)	100	critical	the country is under an embargo	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	t	\N
45	13	sanctions_embargo_unknown	(country ~ '[^ ]'::text) AND (risk_alert.country_code(country) IS NULL) AND (sanctions_embargo_unknown.entry IS NOT NULL) AND risk_alert.at_least()	0	medium	the country is not known, so it cannot be checked for an embargo	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	t	\N
46	13	sanctions_country	(risk_alert.countries_in(payee) <> '{}'::text[]) AND (risk_alert.in_list('embargoed'::text, (risk_alert.countries_in(payee))[1]) OR risk_alert.in_list('embargoed'::text, (risk_alert.countries_in(payee))[2]) OR risk_alert.in_list('embargoed'::text, (risk_alert.countries_in(payee))[3]) OR (cardinality(risk_alert.countries_in(payee)) > 3)) AND (sanctions_country.entry IS NOT NULL) AND risk_alert.at_least()	0	high	a country under an embargo is mentioned	active	bank	\N	\N	2027-01-08 15:46:59.102403+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	t	\N
47	14	large	cents > 1000	60	medium	large	active	bank	\N	\N	2027-01-08 15:46:59.510601+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
48	15	by_phone	channel = 'phone'::text	60	medium	by_phone	active	bank	\N	\N	2027-01-08 15:46:59.638513+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
56	21	daily	risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(wallet, amount) IS NOT NULL))	100	high	{(CASE WHEN (NOT (ROW(wallet) IS NOT NULL)) THEN 'wallet is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}	active	bank	\N	\N	2027-01-08 15:47:00.954491+00	\N	\N	\N	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
50	16	large	cents > 50000	0	medium	large	active	bank	\N	\N	2027-01-08 15:46:59.880632+00	\N	\N	\N	\N	100	review	0	\N	\N	\N	\N	\N	f	\N	\N	\N
49	16	daily	risk_alert.over_limit(used => (CASE WHEN (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) THEN (0)::bigint ELSE (COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END) END)::numeric, maximum => (100000)::numeric, filter => true, adds => (cents > 0), complete => ((((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) OR (ROW(employer, cents) IS NOT NULL)))	100	high	{(CASE WHEN (NOT (ROW(employer) IS NOT NULL)) THEN 'employer is null'::text WHEN (NOT (ROW(cents) IS NOT NULL)) THEN 'cents is null'::text WHEN ((100000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END), ' is over the limit of ', (100000)::numeric) END)}	active	bank	\N	\N	2027-01-08 15:46:59.790465+00	\N	\N	2027-01-08 15:46:59.959799+00	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
51	17	daily	risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(payer.owner, payer.currency, amount) IS NOT NULL))	100	high	{(CASE WHEN (NOT (ROW(payer.owner, payer.currency) IS NOT NULL)) THEN 'payer.owner, payer.currency is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', (1000)::numeric) END)}	active	bank	\N	\N	2027-01-08 15:47:00.265056+00	\N	\N	\N	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
52	17	large	amount > (500)::numeric	0	medium	large	active	bank	\N	\N	2027-01-08 15:47:00.422708+00	\N	\N	\N	\N	100	review	0	\N	\N	\N	\N	\N	f	\N	\N	\N
53	18	large	amount > (500)::numeric	0	medium	large	active	bank	\N	\N	2027-01-08 15:47:00.629178+00	\N	\N	\N	\N	100	review	0	\N	\N	\N	\N	\N	f	\N	\N	\N
54	19	too_much	spent > (1000)::numeric	0	medium	too_much	active	bank	\N	\N	2027-01-08 15:47:00.725501+00	\N	\N	\N	\N	100	deny	0	\N	\N	\N	\N	\N	f	\N	\N	\N
55	20	too_much	spent > (1000)::numeric	0	medium	too_much	active	bank	\N	\N	2027-01-08 15:47:00.725501+00	\N	\N	\N	\N	100	deny	0	\N	\N	\N	\N	\N	f	\N	\N	\N
57	21	casino	shop = 'casino'::text	0	medium	casino	active	bank	\N	\N	2027-01-08 15:47:01.01474+00	\N	\N	\N	\N	100	deny	0	\N	\N	\N	\N	\N	f	\N	\N	\N
58	21	jeweller	shop = 'jeweller'::text	0	medium	jeweller	active	bank	\N	\N	2027-01-08 15:47:01.034598+00	\N	\N	\N	\N	100	review	0	\N	\N	\N	\N	\N	f	\N	\N	\N
60	22	daily	risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))	100	high	{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', (1000)::numeric) END)}	active	bank	\N	\N	2027-01-08 15:47:01.751583+00	\N	\N	\N	\N	100	deny	2147483647	\N	\N	\N	\N	\N	f	\N	\N	limit
61	23	sanctions	sanctions.entry IS NOT NULL	100	critical	name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
62	23	sanctions_script	(risk_alert.name_is_comparable(recipient) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()	0	medium	the name is missing, or cannot be compared with the sanctions lists	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	t	\N
65	23	sanctions_dismissed	(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_part.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()	0	high	resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit	shadow	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
66	23	sanctions_mention	(sanctions_mention.entry IS NOT NULL) AND risk_alert.at_least()	0	high	mentions an identifier of {sanctions_mention.name}, entry {sanctions_mention.entry} of list {sanctions_mention.list}	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
63	23	sanctions_part	(sanctions_part.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND risk_alert.at_least()	0	high	name like {sanctions_part.name}, entry {sanctions_part.entry} of list {sanctions_part.list}	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
64	23	sanctions_word	(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()	0	high	has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	deny	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
67	23	sanctions_address	(sanctions_address.entry IS NOT NULL) AND risk_alert.at_least()	0	high	address mentions {sanctions_address.name}, entry {sanctions_address.entry} of list {sanctions_address.list}	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
68	23	sanctions_address_script	(NOT risk_alert.name_is_comparable(address, true)) AND (sanctions_address_script.entry IS NOT NULL) AND risk_alert.at_least()	0	medium	the text cannot be compared with the sanctions lists	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	t	\N
69	23	sanctions_address_dismissed	(sanctions_address_dismissed.entry IS NOT NULL) AND (sanctions_address.entry IS NULL) AND risk_alert.at_least()	0	high	resembles {sanctions_address_dismissed.name}, entry {sanctions_address_dismissed.entry} of list {sanctions_address_dismissed.list}, but is no hit	shadow	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
70	23	sanctions_address_mention	(sanctions_address_mention.entry IS NOT NULL) AND risk_alert.at_least()	0	high	mentions an identifier of {sanctions_address_mention.name}, entry {sanctions_address_mention.entry} of list {sanctions_address_mention.list}	active	bank	\N	\N	2027-01-08 15:47:01.914638+00	\N	\N	\N	\N	100	review	1000	\N	\N	\N	\N	\N	f	\N	\N	\N
71	24	barred	bar.name IS NOT NULL	60	medium	barred	active	bank	\N	\N	2027-01-08 15:47:02.381912+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
72	24	alike	risk_alert.name_score(COALESCE(name, ''::text), 'Tarnovek, Oswin ('::text) >= (0.7)::double precision	10	medium	alike	active	bank	\N	\N	2027-01-08 15:47:02.394598+00	\N	\N	\N	\N	100	\N	0	\N	\N	\N	\N	\N	f	\N	\N	\N
\.


--
-- Data for Name: rule_set; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.rule_set (stream_id, stream, version, made_at, made_by, xid, definition, epoch) FROM stdin;
1	payments	1	2027-01-08 15:46:54.750906+00	bank	746	{"key": ["payment_id"], "rules": [], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
1	payments	2	2027-01-08 15:46:54.785794+00	bank	747	{"key": ["payment_id"], "rules": [], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
1	payments	3	2027-01-08 15:46:54.804758+00	bank	748	{"key": ["payment_id"], "rules": [], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
1	payments	4	2027-01-08 15:46:54.815871+00	bank	749	{"key": ["payment_id"], "rules": [], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}, {"name": "last_merchant", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "1 day", "aggregate": "lag(merchant)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
1	payments	5	2027-01-08 15:46:54.864097+00	bank	753	{"key": ["payment_id"], "rules": [{"name": "large", "owner": "bank", "points": 60, "reason": "{amount} at {merchant}", "status": "active", "severity": "high", "condition": "amount > (1000)::numeric"}], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}, {"name": "last_merchant", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "1 day", "aggregate": "lag(merchant)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
1	payments	6	2027-01-08 15:46:54.883522+00	bank	754	{"key": ["payment_id"], "rules": [{"name": "large", "owner": "bank", "points": 60, "reason": "{amount} at {merchant}", "status": "active", "severity": "high", "condition": "amount > (1000)::numeric"}, {"name": "stolen", "owner": "bank", "points": 100, "reason": "stolen", "status": "active", "severity": "critical", "condition": "risk_alert.in_list('stolen cards'::text, card_id)"}], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}, {"name": "last_merchant", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "1 day", "aggregate": "lag(merchant)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
1	payments	7	2027-01-08 15:46:54.892708+00	bank	755	{"key": ["payment_id"], "rules": [{"name": "large", "owner": "bank", "points": 60, "reason": "{amount} at {merchant}", "status": "active", "severity": "high", "condition": "amount > (1000)::numeric"}, {"name": "stolen", "owner": "bank", "points": 100, "reason": "stolen", "status": "active", "severity": "critical", "condition": "risk_alert.in_list('stolen cards'::text, card_id)"}, {"name": "velocity", "owner": "bank", "points": 50, "reason": "card {card_id}: {card_n} payments, {card_sum} in all", "status": "active", "severity": "medium", "condition": "(card_n > 3) AND (merchant IS DISTINCT FROM last_merchant)"}], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}, {"name": "last_merchant", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "1 day", "aggregate": "lag(merchant)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
3	sales	3	2027-01-08 15:46:55.21655+00	postgres	782	{"key": ["id"], "rules": [], "table": "public.sales", "stream": "sales", "deny_at": 80, "features": [{"name": "n", "owner": "postgres", "entity": ["shop"], "filter": null, "lookup": ["shop"], "within": "30 days", "aggregate": "count(*)", "include_current": true}, {"name": "total", "owner": "postgres", "entity": ["shop"], "filter": null, "lookup": ["shop"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
1	payments	8	2027-01-08 15:46:54.904604+00	bank	756	{"key": ["payment_id"], "rules": [{"name": "large", "owner": "bank", "points": 60, "reason": "{amount} at {merchant}", "status": "active", "severity": "high", "condition": "amount > (1000)::numeric"}, {"name": "small", "owner": "bank", "points": 50, "reason": "small", "status": "shadow", "severity": "medium", "condition": "amount < (1)::numeric"}, {"name": "stolen", "owner": "bank", "points": 100, "reason": "stolen", "status": "active", "severity": "critical", "condition": "risk_alert.in_list('stolen cards'::text, card_id)"}, {"name": "velocity", "owner": "bank", "points": 50, "reason": "card {card_id}: {card_n} payments, {card_sum} in all", "status": "active", "severity": "medium", "condition": "(card_n > 3) AND (merchant IS DISTINCT FROM last_merchant)"}], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}, {"name": "last_merchant", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "1 day", "aggregate": "lag(merchant)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
2	logins	1	2027-01-08 15:46:54.932894+00	bank	757	{"key": ["device", "at"], "rules": [], "table": "public.logins", "stream": "logins", "deny_at": 80, "features": [], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
2	logins	2	2027-01-08 15:46:54.952808+00	bank	758	{"key": ["device", "at"], "rules": [], "table": "public.logins", "stream": "logins", "deny_at": 80, "features": [{"name": "failed", "owner": "bank", "entity": ["device"], "filter": "NOT ok", "lookup": ["device"], "within": "00:10:00", "aggregate": "count(*)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
2	logins	3	2027-01-08 15:46:54.97173+00	bank	759	{"key": ["device", "at"], "rules": [{"name": "guessing", "owner": "bank", "points": 70, "reason": "guessing", "status": "active", "severity": "medium", "condition": "failed > 2"}], "table": "public.logins", "stream": "logins", "deny_at": 80, "features": [{"name": "failed", "owner": "bank", "entity": ["device"], "filter": "NOT ok", "lookup": ["device"], "within": "00:10:00", "aggregate": "count(*)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
1	payments	9	2027-01-08 15:46:55.005615+00	bank	760	{"key": ["payment_id"], "rules": [{"name": "large", "owner": "bank", "points": 60, "reason": "{amount} at {merchant}", "status": "active", "severity": "high", "condition": "amount > (1000)::numeric"}, {"name": "small", "owner": "bank", "points": 50, "reason": "small", "status": "shadow", "severity": "medium", "condition": "amount < (1)::numeric"}, {"name": "stolen", "owner": "bank", "points": 100, "reason": "stolen", "status": "active", "severity": "critical", "condition": "risk_alert.in_list('stolen cards'::text, card_id)"}, {"name": "velocity", "owner": "bank", "points": 50, "reason": "card {card_id}: {card_n} payments, {card_sum} in all", "status": "active", "severity": "medium", "condition": "(card_n > 3) AND (merchant IS DISTINCT FROM last_merchant)"}], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}, {"name": "last_merchant", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "1 day", "aggregate": "lag(merchant)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	1
1	payments	10	2027-01-08 15:46:55.127758+00	bank	773	{"key": ["payment_id"], "rules": [{"name": "large", "owner": "bank", "points": 60, "reason": "{amount} at {merchant}", "status": "active", "severity": "high", "condition": "amount > (1000)::numeric"}, {"name": "small", "owner": "bank", "points": 5, "reason": "small", "status": "shadow", "severity": "medium", "condition": "amount < (1)::numeric"}, {"name": "stolen", "owner": "bank", "points": 100, "reason": "stolen", "status": "active", "severity": "critical", "condition": "risk_alert.in_list('stolen cards'::text, card_id)"}, {"name": "velocity", "owner": "bank", "points": 50, "reason": "card {card_id}: {card_n} payments, {card_sum} in all", "status": "active", "severity": "medium", "condition": "(card_n > 3) AND (merchant IS DISTINCT FROM last_merchant)"}], "table": "public.payments", "stream": "payments", "deny_at": 90, "features": [{"name": "card_n", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "01:00:00", "aggregate": "count(*)", "include_current": true}, {"name": "card_sum", "owner": "bank", "entity": ["card_id"], "filter": "amount > (0)::numeric", "lookup": ["card_id"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}, {"name": "last_merchant", "owner": "bank", "entity": ["card_id"], "filter": null, "lookup": ["card_id"], "within": "1 day", "aggregate": "lag(merchant)", "include_current": true}], "suppress": "01:00:00", "review_at": 40, "event_time": "created_at"}	\N
3	sales	1	2027-01-08 15:46:55.178933+00	postgres	780	{"key": ["id"], "rules": [], "table": "public.sales", "stream": "sales", "deny_at": 80, "features": [], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
3	sales	2	2027-01-08 15:46:55.200943+00	postgres	781	{"key": ["id"], "rules": [], "table": "public.sales", "stream": "sales", "deny_at": 80, "features": [{"name": "n", "owner": "postgres", "entity": ["shop"], "filter": null, "lookup": ["shop"], "within": "30 days", "aggregate": "count(*)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
3	sales	4	2027-01-08 15:46:55.235509+00	postgres	783	{"key": ["id"], "rules": [{"name": "latest", "owner": "postgres", "points": 60, "reason": "latest", "status": "active", "severity": "medium", "condition": "id > 1000"}], "table": "public.sales", "stream": "sales", "deny_at": 80, "features": [{"name": "n", "owner": "postgres", "entity": ["shop"], "filter": null, "lookup": ["shop"], "within": "30 days", "aggregate": "count(*)", "include_current": true}, {"name": "total", "owner": "postgres", "entity": ["shop"], "filter": null, "lookup": ["shop"], "within": "30 days", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
4	withdrawals	1	2027-01-08 15:46:55.303212+00	bank	792	{"key": ["id"], "rules": [], "table": "public.withdrawals", "stream": "withdrawals", "deny_at": 80, "features": [], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
4	withdrawals	2	2027-01-08 15:46:55.326644+00	bank	793	{"key": ["id"], "rules": [], "table": "public.withdrawals", "stream": "withdrawals", "deny_at": 80, "features": [{"name": "sum_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
4	withdrawals	3	2027-01-08 15:46:55.34042+00	bank	794	{"key": ["id"], "rules": [], "table": "public.withdrawals", "stream": "withdrawals", "deny_at": 80, "features": [{"name": "refused_1d", "owner": "bank", "counts": "refused", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "count(*)", "include_current": true}, {"name": "sum_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
4	withdrawals	4	2027-01-08 15:46:55.355442+00	bank	795	{"key": ["id"], "rules": [{"name": "daily_limit", "owner": "bank", "points": 100, "reason": "{sum_1d} in a day", "status": "active", "severity": "medium", "condition": "sum_1d > (1000)::numeric"}], "table": "public.withdrawals", "stream": "withdrawals", "deny_at": 80, "features": [{"name": "refused_1d", "owner": "bank", "counts": "refused", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "count(*)", "include_current": true}, {"name": "sum_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
4	withdrawals	5	2027-01-08 15:46:55.365519+00	bank	796	{"key": ["id"], "rules": [{"name": "by_amount", "owner": "bank", "points": 60, "reason": "by_amount", "status": "active", "severity": "medium", "condition": "by_amount > (0)::double precision"}, {"name": "daily_limit", "owner": "bank", "points": 100, "reason": "{sum_1d} in a day", "status": "active", "severity": "medium", "condition": "sum_1d > (1000)::numeric"}], "table": "public.withdrawals", "models": [{"name": "by_amount", "owner": "bank", "digest": "c1a86578303a4636a003e8b30d3e0800c3318dd757fd92c40ab30e500b7f009a", "inputs": ["amount"], "status": "active", "version": 1}], "stream": "withdrawals", "deny_at": 80, "features": [{"name": "refused_1d", "owner": "bank", "counts": "refused", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "count(*)", "include_current": true}, {"name": "sum_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
4	withdrawals	6	2027-01-08 15:46:55.388769+00	bank	797	{"key": ["id"], "rules": [{"name": "by_amount", "owner": "bank", "points": 60, "reason": "by_amount", "status": "active", "severity": "medium", "condition": "by_amount > (0)::double precision"}, {"name": "daily_limit", "owner": "bank", "points": 100, "reason": "{sum_1d} in a day", "status": "active", "severity": "medium", "condition": "sum_1d > (1000)::numeric"}], "table": "public.withdrawals", "models": [{"name": "by_amount", "owner": "bank", "digest": "c1a86578303a4636a003e8b30d3e0800c3318dd757fd92c40ab30e500b7f009a", "inputs": ["amount"], "status": "active", "version": 1}, {"name": "by_amount", "owner": "bank", "digest": "e07e35a64f93cf504bdfda3093f7aa616ff7609ad8704725f2e57a79761b63a9", "inputs": ["amount", "sum_1d"], "status": "shadow", "version": 2}], "stream": "withdrawals", "deny_at": 80, "features": [{"name": "refused_1d", "owner": "bank", "counts": "refused", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "count(*)", "include_current": true}, {"name": "sum_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
24	guests	3	2027-01-08 15:47:02.383737+00	bank	1166	{"key": ["id"], "rules": [{"name": "barred", "owner": "bank", "points": 60, "reason": "barred", "status": "active", "severity": "medium", "condition": "bar.name IS NOT NULL"}], "table": "public.guests", "stream": "guests", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "bar", "match": "risk_alert.name_score(event.name, bar.name) >= (0.7)::double precision", "owner": "bank", "table": "public.barred", "order_by": "risk_alert.name_score(event.name, bar.name) DESC"}]}	\N
4	withdrawals	7	2027-01-08 15:46:55.443766+00	bank	805	{"key": ["id"], "rules": [{"name": "by_amount", "owner": "bank", "points": 60, "reason": "by_amount", "status": "active", "severity": "medium", "condition": "by_amount > (0)::double precision"}, {"name": "daily_limit", "owner": "bank", "points": 100, "reason": "{sum_1d} in a day", "status": "active", "breaker": 50, "severity": "medium", "condition": "sum_1d > (1000)::numeric"}], "table": "public.withdrawals", "models": [{"name": "by_amount", "owner": "bank", "digest": "c1a86578303a4636a003e8b30d3e0800c3318dd757fd92c40ab30e500b7f009a", "inputs": ["amount"], "status": "active", "version": 1}, {"name": "by_amount", "owner": "bank", "digest": "e07e35a64f93cf504bdfda3093f7aa616ff7609ad8704725f2e57a79761b63a9", "inputs": ["amount", "sum_1d"], "status": "shadow", "version": 2}], "stream": "withdrawals", "deny_at": 80, "features": [{"name": "refused_1d", "owner": "bank", "counts": "refused", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "count(*)", "include_current": true}, {"name": "sum_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
5	transfers	1	2027-01-08 15:46:55.531386+00	bank	815	{"key": ["id"], "rules": [], "table": "public.transfers", "amount": "sum", "entity": "account", "stream": "transfers", "deny_at": 80, "features": [], "suppress": "00:00:00", "review_at": 50, "event_time": "at"}	\N
5	transfers	2	2027-01-08 15:46:55.558759+00	bank	816	{"key": ["id"], "rules": [], "table": "public.transfers", "amount": "sum", "entity": "account", "stream": "transfers", "deny_at": 80, "features": [], "suppress": "00:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "fx", "match": "fx.currency = event.currency", "owner": "bank", "table": "public.rates", "valid_from": "since"}]}	\N
5	transfers	3	2027-01-08 15:46:55.575905+00	bank	817	{"key": ["id"], "rules": [], "table": "public.transfers", "amount": "sum", "entity": "account", "stream": "transfers", "deny_at": 80, "features": [{"name": "usd_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(sum * fx.usd)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "fx", "match": "fx.currency = event.currency", "owner": "bank", "table": "public.rates", "valid_from": "since"}]}	\N
5	transfers	4	2027-01-08 15:46:55.595566+00	bank	818	{"key": ["id"], "rules": [], "table": "public.transfers", "amount": "sum", "entity": "account", "stream": "transfers", "deny_at": 80, "features": [{"name": "usd_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(sum * fx.usd)", "include_current": true}, {"name": "withdrawn", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "source": "withdrawals", "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "fx", "match": "fx.currency = event.currency", "owner": "bank", "table": "public.rates", "valid_from": "since"}]}	\N
5	transfers	5	2027-01-08 15:46:55.612863+00	bank	819	{"key": ["id"], "rules": [{"name": "much", "owner": "bank", "entity": "account, currency", "points": 0, "reason": "{usd_1d} at {fx.usd}", "status": "active", "decision": "deny", "severity": "medium", "condition": "(usd_1d + withdrawn) > (1000)::numeric"}], "table": "public.transfers", "amount": "sum", "entity": "account", "stream": "transfers", "deny_at": 80, "features": [{"name": "usd_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(sum * fx.usd)", "include_current": true}, {"name": "withdrawn", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "source": "withdrawals", "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "fx", "match": "fx.currency = event.currency", "owner": "bank", "table": "public.rates", "valid_from": "since"}]}	\N
5	transfers	6	2027-01-08 15:46:55.629356+00	bank	820	{"key": ["id"], "rules": [{"name": "late", "wait": "01:00:00", "owner": "bank", "points": 60, "reason": "late", "status": "active", "severity": "medium", "condition": "sum > (150)::numeric"}, {"name": "much", "owner": "bank", "entity": "account, currency", "points": 0, "reason": "{usd_1d} at {fx.usd}", "status": "active", "decision": "deny", "severity": "medium", "condition": "(usd_1d + withdrawn) > (1000)::numeric"}], "table": "public.transfers", "amount": "sum", "entity": "account", "stream": "transfers", "deny_at": 80, "features": [{"name": "usd_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(sum * fx.usd)", "include_current": true}, {"name": "withdrawn", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "source": "withdrawals", "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "fx", "match": "fx.currency = event.currency", "owner": "bank", "table": "public.rates", "valid_from": "since"}]}	\N
12	payouts	6	2027-01-08 15:46:58.792016+00	bank	995	{"key": ["id"], "label": "risk_alert.confirmed()", "rules": [{"name": "after_fraud", "owner": "bank", "points": 0, "reason": "after_fraud", "status": "active", "decision": "review", "severity": "medium", "condition": "payee_frauds > 0"}, {"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(account) IS NOT NULL)) THEN 'account is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(account, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["account"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "payee_frauds", "owner": "bank", "counts": "confirmed", "entity": ["payee"], "filter": null, "lookup": ["payee"], "within": "30 days", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
5	transfers	7	2027-01-08 15:46:55.669549+00	bank	827	{"key": ["id"], "rules": [{"name": "late", "wait": "01:00:00", "owner": "bank", "points": 60, "reason": "late", "status": "active", "severity": "medium", "condition": "amount > (150)::numeric"}, {"name": "much", "owner": "bank", "entity": "account, currency", "points": 0, "reason": "{usd_1d} at {fx.usd}", "status": "active", "decision": "deny", "severity": "medium", "condition": "(usd_1d + withdrawn) > (1000)::numeric"}], "table": "public.transfers", "amount": "amount", "entity": "account", "stream": "transfers", "deny_at": 80, "features": [{"name": "usd_1d", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount * fx.usd)", "include_current": true}, {"name": "withdrawn", "owner": "bank", "entity": ["account"], "filter": null, "lookup": ["account"], "source": "withdrawals", "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "00:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "fx", "match": "fx.currency = event.currency", "owner": "bank", "table": "public.rates", "valid_from": "since"}]}	\N
6	orders	1	2027-01-08 15:46:55.729427+00	bank	832	{"key": ["id"], "rules": [], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
6	orders	2	2027-01-08 15:46:55.775841+00	bank	834	{"key": ["id"], "rules": [], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [{"name": "spent_1d", "owner": "bank", "entity": ["card"], "filter": "((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
6	orders	3	2027-01-08 15:46:55.791248+00	bank	835	{"key": ["id"], "rules": [{"name": "daily_limit", "owner": "bank", "points": 0, "reason": "{spent_1d} in a day", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent_1d > (1000)::numeric"}], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [{"name": "spent_1d", "owner": "bank", "entity": ["card"], "filter": "((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
6	orders	4	2027-01-08 15:46:55.802847+00	bank	836	{"key": ["id"], "rules": [{"name": "daily_limit", "owner": "bank", "points": 0, "reason": "{spent_1d} in a day", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent_1d > (1000)::numeric"}, {"name": "large", "owner": "bank", "points": 60, "reason": "large", "status": "active", "severity": "medium", "condition": "amount > (800)::numeric"}], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [{"name": "spent_1d", "owner": "bank", "entity": ["card"], "filter": "((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
6	orders	5	2027-01-08 15:46:55.815534+00	bank	837	{"key": ["id"], "rules": [{"name": "by_phone", "owner": "bank", "entity": "lower(email)", "points": 60, "reason": "ordered by {(lower(email))}", "status": "active", "severity": "medium", "condition": "channel = 'phone'::public.channel"}, {"name": "daily_limit", "owner": "bank", "points": 0, "reason": "{spent_1d} in a day", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent_1d > (1000)::numeric"}, {"name": "large", "owner": "bank", "points": 60, "reason": "large", "status": "active", "severity": "medium", "condition": "amount > (800)::numeric"}], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [{"name": "spent_1d", "owner": "bank", "entity": ["card"], "filter": "((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
6	orders	6	2027-01-08 15:46:55.857421+00	bank	847	{"key": ["id"], "rules": [{"name": "by_phone", "owner": "bank", "entity": "lower(email)", "points": 60, "reason": "ordered by {(lower(email))}", "status": "active", "severity": "medium", "condition": "channel = 'call'::public.channel"}, {"name": "daily_limit", "owner": "bank", "points": 0, "reason": "{spent_1d} in a day", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent_1d > (1000)::numeric"}, {"name": "large", "owner": "bank", "points": 60, "reason": "large", "status": "active", "severity": "medium", "condition": "amount > (800)::numeric"}], "table": "public.orders", "amount": "amount", "entity": "card", "stream": "orders", "deny_at": 80, "features": [{"name": "spent_1d", "owner": "bank", "entity": ["card"], "filter": "((risk ->> 'decision'::text) IS DISTINCT FROM 'deny'::text) AND (declined IS NOT TRUE)", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
7	wires	1	2027-01-08 15:46:56.365341+00	bank	886	{"key": ["id"], "rules": [], "table": "public.wires", "entity": "customer", "stream": "wires", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
7	wires	2	2027-01-08 15:46:56.409816+00	bank	889	{"key": ["id"], "rules": [{"name": "sanctions", "owner": "bank", "points": 100, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "critical", "condition": "(sanctions.entry IS NOT NULL) AND (NOT (risk_alert.birth_date_agrees((born)::timestamp without time zone, sanctions.birth_dates) IS FALSE))"}, {"name": "sanctions_dismissed", "owner": "bank", "points": 0, "reason": "resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit", "status": "shadow", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_part.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_doubtful", "owner": "bank", "points": 0, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}, but the date of birth or the country differs", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(sanctions.entry IS NOT NULL) AND (risk_alert.birth_date_agrees((born)::timestamp without time zone, sanctions.birth_dates) IS FALSE) AND risk_alert.at_least()"}, {"name": "sanctions_identifier", "owner": "bank", "points": 100, "reason": "identifier of {sanctions_identifier.name}, entry {sanctions_identifier.entry} of list {sanctions_identifier.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "critical", "condition": "sanctions_identifier.entry IS NOT NULL"}, {"name": "sanctions_mention", "owner": "bank", "points": 0, "reason": "mentions an identifier of {sanctions_mention.name}, entry {sanctions_mention.entry} of list {sanctions_mention.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_mention.entry IS NOT NULL) AND risk_alert.at_least()"}, {"name": "sanctions_part", "owner": "bank", "points": 0, "reason": "name like {sanctions_part.name}, entry {sanctions_part.entry} of list {sanctions_part.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "high", "condition": "(sanctions_part.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_script", "owner": "bank", "points": 0, "reason": "the name is missing, or cannot be compared with the sanctions lists", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(risk_alert.name_is_comparable(payee) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_word", "owner": "bank", "points": 0, "reason": "has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "high", "condition": "(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()"}], "table": "public.wires", "entity": "customer", "stream": "wires", "deny_at": 80, "rescore": "bic, born, customer, payee", "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "sanctions", "match": "(risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.8)::double precision)) OR risk_alert.birth_date_agrees((event.born)::timestamp without time zone, sanctions.birth_dates)) AND risk_alert.part_of_hit(concat_ws(', '::text, NULLIF((to_jsonb(event.born) #>> '{}'::text[]), ''::text))) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "risk_alert.birth_date_agrees((event.born)::timestamp without time zone, sanctions.birth_dates) IS FALSE, (NOT sanctions.weak) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.payee, sanctions.name, 3) DESC"}, {"name": "sanctions_script", "match": "(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.payee, sanctions_script.name)", "owner": "bank", "table": "risk_alert.sanctions_cause"}, {"name": "sanctions_part", "match": "(risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.7)::double precision) AND (sanctions_part.delisted_at IS NULL) AND ((NOT sanctions_part.weak) OR ((sanctions_part.kind = 'organisation'::text) AND (sanctions_part.name ~~ '% %'::text) AND (risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, sanctions_part.kind, 'name'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_part.name <> sanctions_part.main_name"}, {"name": "sanctions_word", "match": "(sanctions_word.rare_words && risk_alert.rare_words(risk_alert.name_part(event.payee))) AND (sanctions_word.delisted_at IS NULL) AND (sanctions_word.rare_words <@ risk_alert.rare_words(risk_alert.name_part(event.payee))) AND ((risk_alert.name_score(risk_alert.name_part(event.payee), sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(risk_alert.name_part(event.payee), sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(risk_alert.name_part(event.payee)) <@ risk_alert.rare_words(sanctions_word.name, true)))", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_word.name <> sanctions_word.main_name"}, {"name": "sanctions_dismissed", "match": "(risk_alert.name_score(event.payee, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_dismissed.name <> sanctions_dismissed.main_name"}, {"name": "sanctions_mention", "match": "(sanctions_mention.identifier_keys && risk_alert.identifiers_in(event.payee)) AND (sanctions_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.payee, sanctions_mention.main_name)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_mention.name <> sanctions_mention.main_name"}, {"name": "sanctions_identifier", "match": "(sanctions_identifier.identifier_keys && risk_alert.identifier_forms(event.bic)) AND (sanctions_identifier.delisted_at IS NULL) AND risk_alert.part_of_hit(event.bic, sanctions_identifier.main_name) AND risk_alert.part_of_hit(concat_ws(', '::text, event.payee, NULLIF((to_jsonb(event.born) #>> '{}'::text[]), ''::text)))", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_identifier.name <> sanctions_identifier.main_name"}]}	\N
8	clients	1	2027-01-08 15:46:56.877931+00	bank	915	{"key": ["id"], "rules": [], "table": "public.clients", "stream": "clients", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "since"}	\N
8	clients	2	2027-01-08 15:46:56.907363+00	bank	917	{"key": ["id"], "rules": [{"name": "sanctions", "owner": "bank", "entity": "id", "points": 100, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "critical", "condition": "(sanctions.entry IS NOT NULL) AND (((NOT sanctions.weak) AND (risk_alert.name_grade(name, sanctions.name, sanctions.kind) = 'certain'::text)) IS NOT FALSE)"}, {"name": "sanctions_dismissed", "owner": "bank", "entity": "id", "points": 0, "reason": "resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit", "status": "shadow", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_possible", "owner": "bank", "entity": "id", "points": 0, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions.entry IS NOT NULL) AND (NOT ((NOT sanctions.weak) AND (risk_alert.name_grade(name, sanctions.name, sanctions.kind) = 'certain'::text))) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_script", "owner": "bank", "entity": "id", "points": 0, "reason": "the name is missing, or cannot be compared with the sanctions lists", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(risk_alert.name_is_comparable(name) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_word", "owner": "bank", "entity": "id", "points": 0, "reason": "has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()"}], "table": "public.clients", "stream": "clients", "deny_at": 80, "rescore": "name", "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "since", "references": [{"name": "sanctions", "match": "(risk_alert.name_score(event.name, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND risk_alert.rescan_on_load() AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.name, sanctions.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(event.name, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "(NOT sanctions.weak) AND (risk_alert.name_grade(event.name, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.name, sanctions.name, 3) DESC"}, {"name": "sanctions_script", "match": "(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.name, sanctions_script.name) AND risk_alert.rescan_on_load()", "owner": "bank", "table": "risk_alert.sanctions_cause"}, {"name": "sanctions_word", "match": "(sanctions_word.rare_words && risk_alert.rare_words(event.name)) AND (sanctions_word.delisted_at IS NULL) AND risk_alert.rescan_on_load() AND (sanctions_word.rare_words <@ risk_alert.rare_words(event.name)) AND ((risk_alert.name_score(event.name, sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(event.name, sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(event.name) <@ risk_alert.rare_words(sanctions_word.name, true)))", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_word.name <> sanctions_word.main_name"}, {"name": "sanctions_dismissed", "match": "(risk_alert.name_score(event.name, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_dismissed.name <> sanctions_dismissed.main_name"}]}	\N
9	refunds	1	2027-01-08 15:46:57.209491+00	bank	932	{"key": ["id"], "rules": [], "table": "public.refunds", "stream": "refunds", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
9	refunds	2	2027-01-08 15:46:57.243696+00	bank	933	{"key": ["id"], "rules": [{"name": "closed_shops", "owner": "bank", "points": 50, "reason": "closed_shops", "status": "active", "severity": "medium", "condition": "risk_alert.in_list('closed_shops'::text, shop)"}, {"name": "risky_shops", "owner": "bank", "points": 50, "reason": "risky_shops", "status": "active", "severity": "medium", "condition": "risk_alert.in_list('risky_shops'::text, shop)"}], "table": "public.refunds", "stream": "refunds", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
10	copies	1	2027-01-08 15:46:57.905501+00	bank	945	{"key": ["id"], "rules": [], "table": "public.copies", "stream": "copies", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
11	spendings	1	2027-01-08 15:46:58.195867+00	bank	965	{"key": ["id"], "rules": [], "table": "public.spendings", "amount": "amount", "entity": "card", "stream": "spendings", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
11	spendings	2	2027-01-08 15:46:58.225414+00	bank	966	{"key": ["id"], "rules": [], "table": "public.spendings", "amount": "amount", "entity": "card", "stream": "spendings", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "holder", "match": "holder.card = event.card", "owner": "bank", "table": "public.holders"}]}	\N
11	spendings	3	2027-01-08 15:46:58.271686+00	bank	967	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN (COALESCE(holder.daily_limit, (1000)::numeric) IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', COALESCE(holder.daily_limit, (1000)::numeric)) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => COALESCE(holder.daily_limit, (1000)::numeric), filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))"}], "table": "public.spendings", "amount": "amount", "entity": "card", "stream": "spendings", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["card"], "filter": "amount > (0)::numeric", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "holder", "match": "holder.card = event.card", "owner": "bank", "table": "public.holders"}]}	\N
11	spendings	4	2027-01-08 15:46:58.365904+00	bank	969	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN (COALESCE(holder.daily_limit, (1000)::numeric) IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', COALESCE(holder.daily_limit, (1000)::numeric)) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => COALESCE(holder.daily_limit, (1000)::numeric), filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))"}, {"name": "two_a_day", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN ((2)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(two_a_day, (0)::bigint), ' is over the limit of ', (2)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(two_a_day, (0)::bigint))::numeric, maximum => (2)::numeric, filter => ((NOT voided) IS NOT FALSE), adds => true, complete => (ROW(card) IS NOT NULL))"}], "table": "public.spendings", "amount": "amount", "entity": "card", "stream": "spendings", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["card"], "filter": "amount > (0)::numeric", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "two_a_day", "owner": "bank", "since": "day in Europe/Berlin", "entity": ["card"], "filter": "(NOT voided) IS NOT FALSE", "lookup": ["card"], "within": "1 day", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "holder", "match": "holder.card = event.card", "owner": "bank", "table": "public.holders"}]}	\N
11	spendings	5	2027-01-08 15:46:58.43528+00	bank	971	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN (COALESCE(holder.daily_limit, (1000)::numeric) IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', COALESCE(holder.daily_limit, (1000)::numeric)) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => COALESCE(holder.daily_limit, (1000)::numeric), filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))"}, {"name": "trial", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(trial, (0)::numeric), ' is over the limit of ', (1)::numeric) END)}", "status": "shadow", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(trial, (0)::numeric), maximum => (1)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))"}, {"name": "two_a_day", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN ((2)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(two_a_day, (0)::bigint), ' is over the limit of ', (2)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(two_a_day, (0)::bigint))::numeric, maximum => (2)::numeric, filter => ((NOT voided) IS NOT FALSE), adds => true, complete => (ROW(card) IS NOT NULL))"}], "table": "public.spendings", "amount": "amount", "entity": "card", "stream": "spendings", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["card"], "filter": "amount > (0)::numeric", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "trial", "owner": "bank", "entity": ["card"], "filter": "amount > (0)::numeric", "lookup": ["card"], "within": "01:00:00", "aggregate": "sum(amount)", "include_current": true}, {"name": "two_a_day", "owner": "bank", "since": "day in Europe/Berlin", "entity": ["card"], "filter": "(NOT voided) IS NOT FALSE", "lookup": ["card"], "within": "1 day", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "holder", "match": "holder.card = event.card", "owner": "bank", "table": "public.holders"}]}	\N
11	spendings	6	2027-01-08 15:46:58.472983+00	bank	973	{"key": ["id"], "rules": [{"name": "casino", "owner": "bank", "points": 0, "reason": "{amount} at a {shop}", "status": "active", "decision": "deny", "severity": "medium", "condition": "shop = 'casino'::text", "alert_on_refusal": true}, {"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN (COALESCE(holder.daily_limit, (1000)::numeric) IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', COALESCE(holder.daily_limit, (1000)::numeric)) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => COALESCE(holder.daily_limit, (1000)::numeric), filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))"}, {"name": "trial", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(trial, (0)::numeric), ' is over the limit of ', (1)::numeric) END)}", "status": "shadow", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(trial, (0)::numeric), maximum => (1)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))"}, {"name": "two_a_day", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN ((2)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(two_a_day, (0)::bigint), ' is over the limit of ', (2)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(two_a_day, (0)::bigint))::numeric, maximum => (2)::numeric, filter => ((NOT voided) IS NOT FALSE), adds => true, complete => (ROW(card) IS NOT NULL))"}], "table": "public.spendings", "amount": "amount", "entity": "card", "stream": "spendings", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["card"], "filter": "amount > (0)::numeric", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "trial", "owner": "bank", "entity": ["card"], "filter": "amount > (0)::numeric", "lookup": ["card"], "within": "01:00:00", "aggregate": "sum(amount)", "include_current": true}, {"name": "two_a_day", "owner": "bank", "since": "day in Europe/Berlin", "entity": ["card"], "filter": "(NOT voided) IS NOT FALSE", "lookup": ["card"], "within": "1 day", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "holder", "match": "holder.card = event.card", "owner": "bank", "table": "public.holders"}]}	\N
12	payouts	1	2027-01-08 15:46:58.625679+00	bank	986	{"key": ["id"], "rules": [], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
12	payouts	2	2027-01-08 15:46:58.658969+00	bank	987	{"key": ["id"], "rules": [{"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
12	payouts	3	2027-01-08 15:46:58.707813+00	bank	990	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(account) IS NOT NULL)) THEN 'account is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(account, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["account"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
12	payouts	4	2027-01-08 15:46:58.753162+00	bank	992	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(account) IS NOT NULL)) THEN 'account is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(account, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["account"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "payee_frauds", "owner": "bank", "counts": "confirmed", "entity": ["payee"], "filter": null, "lookup": ["payee"], "within": "30 days", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
12	payouts	5	2027-01-08 15:46:58.777383+00	bank	993	{"key": ["id"], "rules": [{"name": "after_fraud", "owner": "bank", "points": 0, "reason": "after_fraud", "status": "active", "decision": "review", "severity": "medium", "condition": "payee_frauds > 0"}, {"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(account) IS NOT NULL)) THEN 'account is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(account, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["account"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "payee_frauds", "owner": "bank", "counts": "confirmed", "entity": ["payee"], "filter": null, "lookup": ["payee"], "within": "30 days", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
12	payouts	7	2027-01-08 15:46:58.816091+00	bank	996	{"key": ["id"], "label": "risk_alert.confirmed()", "rules": [{"name": "after_fraud", "owner": "bank", "points": 0, "reason": "after_fraud", "status": "active", "decision": "review", "severity": "medium", "condition": "payee_frauds > 0"}, {"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(account) IS NOT NULL)) THEN 'account is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(account, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["account"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "payee_frauds", "owner": "bank", "counts": "confirmed", "entity": ["payee"], "filter": null, "lookup": ["payee"], "within": "30 days", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "review_within": "1 day", "on_review_timeout": "approve"}	\N
12	payouts	8	2027-01-08 15:46:58.84717+00	bank	1000	{"key": ["id"], "label": "risk_alert.confirmed()", "rules": [{"name": "after_fraud", "owner": "bank", "points": 0, "reason": "after_fraud", "status": "active", "decision": "review", "severity": "medium", "condition": "payee_frauds > 0"}, {"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(account) IS NOT NULL)) THEN 'account is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(account, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.payouts", "amount": "amount", "entity": "account", "stream": "payouts", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["account"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["account"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}, {"name": "payee_frauds", "owner": "bank", "counts": "confirmed", "entity": ["payee"], "filter": null, "lookup": ["payee"], "within": "30 days", "aggregate": "count(*)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "review_within": "1 day", "on_review_timeout": "deny"}	\N
13	remittances	1	2027-01-08 15:46:59.01834+00	bank	1020	{"key": ["id"], "rules": [], "table": "public.remittances", "entity": "customer", "stream": "remittances", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
13	remittances	2	2027-01-08 15:46:59.068235+00	bank	1023	{"key": ["id"], "rules": [], "table": "public.remittances", "entity": "customer", "stream": "remittances", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "review_within": "1 day", "on_review_timeout": "deny"}	\N
13	remittances	3	2027-01-08 15:46:59.116111+00	bank	1025	{"key": ["id"], "rules": [{"name": "sanctions", "owner": "bank", "points": 100, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "critical", "condition": "(sanctions.entry IS NOT NULL) AND (NOT (risk_alert.country_agrees(country, sanctions.countries) IS FALSE)) AND (((NOT sanctions.weak) AND (risk_alert.name_grade(payee, sanctions.name, sanctions.kind) = 'certain'::text)) IS NOT FALSE)"}, {"name": "sanctions_country", "owner": "bank", "points": 0, "reason": "a country under an embargo is mentioned", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(risk_alert.countries_in(payee) <> '{}'::text[]) AND (risk_alert.in_list('embargoed'::text, (risk_alert.countries_in(payee))[1]) OR risk_alert.in_list('embargoed'::text, (risk_alert.countries_in(payee))[2]) OR risk_alert.in_list('embargoed'::text, (risk_alert.countries_in(payee))[3]) OR (cardinality(risk_alert.countries_in(payee)) > 3)) AND (sanctions_country.entry IS NOT NULL) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_dismissed", "owner": "bank", "points": 0, "reason": "resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit", "status": "shadow", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_part.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_doubtful", "owner": "bank", "points": 0, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}, but the date of birth or the country differs", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(sanctions.entry IS NOT NULL) AND (risk_alert.country_agrees(country, sanctions.countries) IS FALSE) AND risk_alert.at_least()"}, {"name": "sanctions_embargo", "owner": "bank", "points": 100, "reason": "the country is under an embargo", "status": "active", "decision": "deny", "priority": 1000, "severity": "critical", "condition": "risk_alert.in_list('embargoed'::text, risk_alert.country_code(country)) AND (sanctions_embargo.entry IS NOT NULL)", "alert_on_refusal": true}, {"name": "sanctions_embargo_unknown", "owner": "bank", "points": 0, "reason": "the country is not known, so it cannot be checked for an embargo", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(country ~ '[^ ]'::text) AND (risk_alert.country_code(country) IS NULL) AND (sanctions_embargo_unknown.entry IS NOT NULL) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_mention", "owner": "bank", "points": 0, "reason": "mentions an identifier of {sanctions_mention.name}, entry {sanctions_mention.entry} of list {sanctions_mention.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_mention.entry IS NOT NULL) AND risk_alert.at_least()"}, {"name": "sanctions_part", "owner": "bank", "points": 0, "reason": "name like {sanctions_part.name}, entry {sanctions_part.entry} of list {sanctions_part.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_part.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_possible", "owner": "bank", "points": 0, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions.entry IS NOT NULL) AND (NOT (risk_alert.country_agrees(country, sanctions.countries) IS FALSE)) AND (NOT ((NOT sanctions.weak) AND (risk_alert.name_grade(payee, sanctions.name, sanctions.kind) = 'certain'::text))) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_script", "owner": "bank", "points": 0, "reason": "the name is missing, or cannot be compared with the sanctions lists", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(risk_alert.name_is_comparable(payee) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_word", "owner": "bank", "points": 0, "reason": "has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()"}], "table": "public.remittances", "entity": "customer", "stream": "remittances", "deny_at": 80, "rescore": "country, customer, payee", "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "sanctions", "match": "(risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.payee, sanctions.name, 3) >= (0.8)::double precision))) AND risk_alert.part_of_hit(concat_ws(', '::text, NULLIF(event.country, ''::text))) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "risk_alert.country_agrees(event.country, sanctions.countries) IS FALSE, (NOT sanctions.weak) AND (risk_alert.name_grade(event.payee, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.payee, sanctions.name, 3) DESC"}, {"name": "sanctions_script", "match": "(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.payee, sanctions_script.name)", "owner": "bank", "table": "risk_alert.sanctions_cause"}, {"name": "sanctions_part", "match": "(risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.7)::double precision) AND (sanctions_part.delisted_at IS NULL) AND ((NOT sanctions_part.weak) OR ((sanctions_part.kind = 'organisation'::text) AND (sanctions_part.name ~~ '% %'::text) AND (risk_alert.name_score(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(NULLIF(risk_alert.name_part(event.payee), event.payee), sanctions_part.name, sanctions_part.kind, 'name'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_part.name <> sanctions_part.main_name"}, {"name": "sanctions_word", "match": "(sanctions_word.rare_words && risk_alert.rare_words(risk_alert.name_part(event.payee))) AND (sanctions_word.delisted_at IS NULL) AND (sanctions_word.rare_words <@ risk_alert.rare_words(risk_alert.name_part(event.payee))) AND ((risk_alert.name_score(risk_alert.name_part(event.payee), sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(risk_alert.name_part(event.payee), sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(risk_alert.name_part(event.payee)) <@ risk_alert.rare_words(sanctions_word.name, true)))", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_word.name <> sanctions_word.main_name"}, {"name": "sanctions_dismissed", "match": "(risk_alert.name_score(event.payee, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_dismissed.name <> sanctions_dismissed.main_name"}, {"name": "sanctions_mention", "match": "(sanctions_mention.identifier_keys && risk_alert.identifiers_in(event.payee)) AND (sanctions_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.payee, sanctions_mention.main_name)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_mention.name <> sanctions_mention.main_name"}, {"name": "sanctions_embargo", "match": "(sanctions_embargo.entry = 'embargo'::text) AND risk_alert.part_of_hit(concat_ws(', '::text, NULLIF(event.payee, ''::text), NULL::text), sanctions_embargo.name) AND risk_alert.part_of_hit(event.country, sanctions_embargo.name)", "owner": "bank", "table": "risk_alert.sanctions_cause"}, {"name": "sanctions_embargo_unknown", "match": "(sanctions_embargo_unknown.entry = 'country'::text) AND risk_alert.part_of_hit(event.payee, sanctions_embargo_unknown.name) AND risk_alert.part_of_hit(event.country, sanctions_embargo_unknown.name)", "owner": "bank", "table": "risk_alert.sanctions_cause"}, {"name": "sanctions_country", "match": "(sanctions_country.entry = 'embargo'::text) AND risk_alert.part_of_hit(event.payee, sanctions_country.name)", "owner": "bank", "table": "risk_alert.sanctions_cause"}], "review_within": "1 day", "on_review_timeout": "deny"}	\N
14	charges	1	2027-01-08 15:46:59.468763+00	bank	1033	{"key": ["id"], "rules": [], "table": "public.charges", "stream": "charges", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
14	charges	2	2027-01-08 15:46:59.487567+00	bank	1034	{"key": ["id"], "rules": [], "table": "public.charges", "stream": "charges", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
14	charges	3	2027-01-08 15:46:59.512079+00	bank	1035	{"key": ["id"], "rules": [{"name": "large", "owner": "bank", "points": 60, "reason": "large", "status": "active", "severity": "medium", "condition": "cents > 1000"}], "table": "public.charges", "stream": "charges", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
15	bookings	1	2027-01-08 15:46:59.612084+00	bank	1043	{"key": ["id"], "rules": [], "table": "public.bookings", "stream": "bookings", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
15	bookings	2	2027-01-08 15:46:59.6402+00	bank	1044	{"key": ["id"], "rules": [{"name": "by_phone", "owner": "bank", "points": 60, "reason": "by_phone", "status": "active", "severity": "medium", "condition": "channel = 'phone'::text"}], "table": "public.bookings", "stream": "bookings", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
16	wages	1	2027-01-08 15:46:59.72643+00	bank	1048	{"key": ["id"], "rules": [], "table": "public.wages", "amount": "(cents)::numeric / 100.0", "entity": "employer", "stream": "wages", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
16	wages	2	2027-01-08 15:46:59.753225+00	bank	1049	{"key": ["id"], "paid": "status = ANY (ARRAY['sent'::text, 'offline'::text])", "void": "status = 'cancelled'::text", "rules": [], "table": "public.wages", "amount": "(cents)::numeric / 100.0", "entity": "employer", "forced": "status = 'offline'::text", "stream": "wages", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
17	moves	3	2027-01-08 15:47:00.295193+00	bank	1081	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(payer.owner, payer.currency) IS NOT NULL)) THEN 'payer.owner, payer.currency is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(payer.owner, payer.currency, amount) IS NOT NULL))"}], "table": "public.moves", "amount": "amount", "stream": "moves", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["payer.owner", "payer.currency"], "filter": "amount > (0)::numeric", "lookup": ["payer.owner", "payer.currency"], "within": "1 day", "aggregate": "sum(amount)", "entity_sql": "payer.owner, payer.currency", "lookup_sql": "payer.owner, payer.currency", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "payer", "match": "payer.id = event.from_purse", "owner": "bank", "table": "public.purses"}]}	\N
16	wages	3	2027-01-08 15:46:59.823776+00	bank	1050	{"key": ["id"], "paid": "status = ANY (ARRAY['sent'::text, 'offline'::text])", "void": "status = 'cancelled'::text", "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(employer) IS NOT NULL)) THEN 'employer is null'::text WHEN (NOT (ROW(cents) IS NOT NULL)) THEN 'cents is null'::text WHEN ((100000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::bigint), ' is over the limit of ', (100000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (CASE WHEN (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) THEN (0)::bigint ELSE COALESCE(daily, (0)::bigint) END)::numeric, maximum => (100000)::numeric, filter => true, adds => (cents > 0), complete => ((((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) OR (ROW(employer, cents) IS NOT NULL)))"}], "table": "public.wages", "amount": "(cents)::numeric / 100.0", "entity": "employer", "forced": "status = 'offline'::text", "stream": "wages", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["employer"], "filter": "(cents > 0) AND (NOT (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)))", "lookup": ["employer"], "within": "1 day", "aggregate": "sum(cents)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
16	wages	4	2027-01-08 15:46:59.88708+00	bank	1052	{"key": ["id"], "paid": "status = ANY (ARRAY['sent'::text, 'offline'::text])", "void": "status = 'cancelled'::text", "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(employer) IS NOT NULL)) THEN 'employer is null'::text WHEN (NOT (ROW(cents) IS NOT NULL)) THEN 'cents is null'::text WHEN ((100000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::bigint), ' is over the limit of ', (100000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (CASE WHEN (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) THEN (0)::bigint ELSE COALESCE(daily, (0)::bigint) END)::numeric, maximum => (100000)::numeric, filter => true, adds => (cents > 0), complete => ((((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) OR (ROW(employer, cents) IS NOT NULL)))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "cents > 50000"}], "table": "public.wages", "amount": "(cents)::numeric / 100.0", "entity": "employer", "forced": "status = 'offline'::text", "stream": "wages", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["employer"], "filter": "(cents > 0) AND (NOT (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)))", "lookup": ["employer"], "within": "1 day", "aggregate": "sum(cents)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
16	wages	5	2027-01-08 15:46:59.953411+00	bank	1053	{"key": ["id"], "paid": "status = ANY (ARRAY['sent'::text, 'offline'::text])", "void": "status = 'cancelled'::text", "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(employer) IS NOT NULL)) THEN 'employer is null'::text WHEN (NOT (ROW(cents) IS NOT NULL)) THEN 'cents is null'::text WHEN ((100000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END), ' is over the limit of ', (100000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (CASE WHEN (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) THEN (0)::bigint ELSE (COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END) END)::numeric, maximum => (100000)::numeric, filter => true, adds => (cents > 0), complete => ((((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) OR (ROW(employer, cents) IS NOT NULL)))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "cents > 50000"}], "table": "public.wages", "amount": "(cents)::numeric / 100.0", "entity": "employer", "forced": "status = 'offline'::text", "stream": "wages", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["employer"], "filter": "(cents > 0) AND (NOT (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE))) AND ((decision IS DISTINCT FROM 'deny'::text) OR (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))", "lookup": ["employer"], "within": "1 day", "aggregate": "sum(cents)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
16	wages	6	2027-01-08 15:46:59.980971+00	bank	1055	{"key": ["id"], "paid": "status = ANY (ARRAY['sent'::text, 'offline'::text])", "void": "status = 'cancelled'::text", "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(employer) IS NOT NULL)) THEN 'employer is null'::text WHEN (NOT (ROW(cents) IS NOT NULL)) THEN 'cents is null'::text WHEN ((100000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END), ' is over the limit of ', (100000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (CASE WHEN (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) THEN (0)::bigint ELSE (COALESCE(daily, (0)::bigint) + CASE WHEN ((decision = 'deny'::text) AND (NOT (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))) THEN cents ELSE 0 END) END)::numeric, maximum => (100000)::numeric, filter => true, adds => (cents > 0), complete => ((((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE)) OR (ROW(employer, cents) IS NOT NULL)))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "cents > 50000"}], "table": "public.wages", "amount": "(cents)::numeric / 100.0", "entity": "employer", "forced": "status = 'offline'::text", "stream": "wages", "deny_at": 80, "parties": {"iban": "iban", "employer": "employer"}, "features": [{"name": "daily", "owner": "bank", "entity": ["employer"], "filter": "(cents > 0) AND (NOT (((status = 'cancelled'::text) IS TRUE) AND ((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS FALSE))) AND ((decision IS DISTINCT FROM 'deny'::text) OR (((status = ANY (ARRAY['sent'::text, 'offline'::text])) IS NOT FALSE) OR ((status = 'offline'::text) IS TRUE)))", "lookup": ["employer"], "within": "1 day", "aggregate": "sum(cents)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "review_within": "04:00:00", "on_review_timeout": "deny"}	\N
17	moves	1	2027-01-08 15:47:00.201183+00	bank	1078	{"key": ["id"], "rules": [], "table": "public.moves", "amount": "amount", "stream": "moves", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
17	moves	2	2027-01-08 15:47:00.233708+00	bank	1080	{"key": ["id"], "rules": [], "table": "public.moves", "amount": "amount", "stream": "moves", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "payer", "match": "payer.id = event.from_purse", "owner": "bank", "table": "public.purses"}]}	\N
20	tolls	1	2027-01-08 15:47:00.752457+00	bank	1109	{"key": ["id"], "rules": [{"name": "too_much", "owner": "bank", "points": 0, "reason": "too_much", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent > (1000)::numeric"}], "table": "public.tolls", "stream": "tolls", "deny_at": 80, "features": [{"name": "spent", "owner": "bank", "entity": ["tag"], "filter": null, "lookup": ["tag"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
17	moves	4	2027-01-08 15:47:00.356891+00	bank	1084	{"key": ["id"], "paid": "true", "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(payer.owner, payer.currency) IS NOT NULL)) THEN 'payer.owner, payer.currency is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(payer.owner, payer.currency, amount) IS NOT NULL))"}], "table": "public.moves", "amount": "amount", "stream": "moves", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["payer.owner", "payer.currency"], "filter": "amount > (0)::numeric", "lookup": ["payer.owner", "payer.currency"], "within": "1 day", "aggregate": "sum(amount)", "entity_sql": "payer.owner, payer.currency", "lookup_sql": "payer.owner, payer.currency", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "payer", "match": "payer.id = event.from_purse", "owner": "bank", "table": "public.purses"}]}	\N
17	moves	5	2027-01-08 15:47:00.425194+00	bank	1086	{"key": ["id"], "paid": "true", "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(payer.owner, payer.currency) IS NOT NULL)) THEN 'payer.owner, payer.currency is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(payer.owner, payer.currency, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.moves", "amount": "amount", "stream": "moves", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["payer.owner", "payer.currency"], "filter": "amount > (0)::numeric", "lookup": ["payer.owner", "payer.currency"], "within": "1 day", "aggregate": "sum(amount)", "entity_sql": "payer.owner, payer.currency", "lookup_sql": "payer.owner, payer.currency", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "payer", "match": "payer.id = event.from_purse", "owner": "bank", "table": "public.purses"}]}	\N
17	moves	6	2027-01-08 15:47:00.447958+00	bank	1088	{"key": ["id"], "paid": "true", "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(payer.owner, payer.currency) IS NOT NULL)) THEN 'payer.owner, payer.currency is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(payer.owner, payer.currency, amount) IS NOT NULL))"}, {"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.moves", "amount": "amount", "stream": "moves", "deny_at": 80, "parties": {"to_purse": "purse", "from_purse": "purse"}, "features": [{"name": "daily", "owner": "bank", "entity": ["payer.owner", "payer.currency"], "filter": "amount > (0)::numeric", "lookup": ["payer.owner", "payer.currency"], "within": "1 day", "aggregate": "sum(amount)", "entity_sql": "payer.owner, payer.currency", "lookup_sql": "payer.owner, payer.currency", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "payer", "match": "payer.id = event.from_purse", "owner": "bank", "table": "public.purses"}], "review_within": "04:00:00", "on_review_timeout": "deny"}	\N
18	bills	1	2027-01-08 15:47:00.544005+00	bank	1097	{"key": ["id"], "rules": [], "table": "public.bills", "amount": "amount", "stream": "bills", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
18	bills	2	2027-01-08 15:47:00.583923+00	bank	1099	{"key": ["id"], "paid": "status = 'paid'::text", "draft": "status = 'draft'::text", "rules": [], "table": "public.bills", "amount": "amount", "stream": "bills", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
18	bills	3	2027-01-08 15:47:00.631414+00	bank	1101	{"key": ["id"], "paid": "status = 'paid'::text", "draft": "status = 'draft'::text", "rules": [{"name": "large", "owner": "bank", "points": 0, "reason": "large", "status": "active", "decision": "review", "severity": "medium", "condition": "amount > (500)::numeric"}], "table": "public.bills", "amount": "amount", "stream": "bills", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
19	taps	1	2027-01-08 15:47:00.729932+00	bank	1109	{"key": ["id"], "rules": [{"name": "too_much", "owner": "bank", "points": 0, "reason": "too_much", "status": "active", "decision": "deny", "severity": "medium", "condition": "spent > (1000)::numeric"}], "table": "public.taps", "stream": "taps", "deny_at": 80, "features": [{"name": "spent", "owner": "bank", "entity": ["tag"], "filter": null, "lookup": ["tag"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
21	swipes	1	2027-01-08 15:47:00.911964+00	bank	1118	{"key": ["id"], "rules": [], "table": "public.swipes", "amount": "amount", "entity": "wallet", "stream": "swipes", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
21	swipes	2	2027-01-08 15:47:00.971557+00	bank	1120	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(wallet) IS NOT NULL)) THEN 'wallet is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(wallet, amount) IS NOT NULL))"}], "table": "public.swipes", "amount": "amount", "entity": "wallet", "stream": "swipes", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["wallet"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["wallet"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
21	swipes	3	2027-01-08 15:47:01.016523+00	bank	1123	{"key": ["id"], "rules": [{"name": "casino", "owner": "bank", "points": 0, "reason": "casino", "status": "active", "decision": "deny", "severity": "medium", "condition": "shop = 'casino'::text"}, {"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(wallet) IS NOT NULL)) THEN 'wallet is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(wallet, amount) IS NOT NULL))"}], "table": "public.swipes", "amount": "amount", "entity": "wallet", "stream": "swipes", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["wallet"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["wallet"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
21	swipes	4	2027-01-08 15:47:01.036297+00	bank	1124	{"key": ["id"], "rules": [{"name": "casino", "owner": "bank", "points": 0, "reason": "casino", "status": "active", "decision": "deny", "severity": "medium", "condition": "shop = 'casino'::text"}, {"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(wallet) IS NOT NULL)) THEN 'wallet is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat((COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => (COALESCE(daily, (0)::numeric) + CASE WHEN (decision = 'deny'::text) THEN amount ELSE (0)::numeric END), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(wallet, amount) IS NOT NULL))"}, {"name": "jeweller", "owner": "bank", "points": 0, "reason": "jeweller", "status": "active", "decision": "review", "severity": "medium", "condition": "shop = 'jeweller'::text"}], "table": "public.swipes", "amount": "amount", "entity": "wallet", "stream": "swipes", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["wallet"], "filter": "(amount > (0)::numeric) AND (decision IS DISTINCT FROM 'deny'::text)", "lookup": ["wallet"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
22	topups	1	2027-01-08 15:47:01.685103+00	bank	1146	{"key": ["id"], "rules": [], "table": "public.topups", "stream": "topups", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
22	topups	2	2027-01-08 15:47:01.76373+00	bank	1150	{"key": ["id"], "rules": [{"name": "daily", "owner": "bank", "points": 100, "reason": "{(CASE WHEN (NOT (ROW(card) IS NOT NULL)) THEN 'card is null'::text WHEN (NOT (ROW(amount) IS NOT NULL)) THEN 'amount is null'::text WHEN ((1000)::numeric IS NULL) THEN 'the maximum is null'::text ELSE concat(COALESCE(daily, (0)::numeric), ' is over the limit of ', (1000)::numeric) END)}", "status": "active", "decision": "deny", "priority": 2147483647, "severity": "high", "condition": "risk_alert.over_limit(used => COALESCE(daily, (0)::numeric), maximum => (1000)::numeric, filter => true, adds => (amount > (0)::numeric), complete => (ROW(card, amount) IS NOT NULL))"}], "table": "public.topups", "stream": "topups", "deny_at": 80, "features": [{"name": "daily", "owner": "bank", "entity": ["card"], "filter": "amount > (0)::numeric", "lookup": ["card"], "within": "1 day", "aggregate": "sum(amount)", "include_current": true}], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
23	parcels	1	2027-01-08 15:47:01.849642+00	bank	1155	{"key": ["id"], "rules": [], "table": "public.parcels", "entity": "sender", "stream": "parcels", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
23	parcels	2	2027-01-08 15:47:01.927823+00	bank	1158	{"key": ["id"], "rules": [{"name": "sanctions", "owner": "bank", "points": 100, "reason": "name like {sanctions.name}, entry {sanctions.entry} of list {sanctions.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "critical", "condition": "sanctions.entry IS NOT NULL"}, {"name": "sanctions_address", "owner": "bank", "points": 0, "reason": "address mentions {sanctions_address.name}, entry {sanctions_address.entry} of list {sanctions_address.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_address.entry IS NOT NULL) AND risk_alert.at_least()"}, {"name": "sanctions_address_dismissed", "owner": "bank", "points": 0, "reason": "resembles {sanctions_address_dismissed.name}, entry {sanctions_address_dismissed.entry} of list {sanctions_address_dismissed.list}, but is no hit", "status": "shadow", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_address_dismissed.entry IS NOT NULL) AND (sanctions_address.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_address_mention", "owner": "bank", "points": 0, "reason": "mentions an identifier of {sanctions_address_mention.name}, entry {sanctions_address_mention.entry} of list {sanctions_address_mention.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_address_mention.entry IS NOT NULL) AND risk_alert.at_least()"}, {"name": "sanctions_address_script", "owner": "bank", "points": 0, "reason": "the text cannot be compared with the sanctions lists", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(NOT risk_alert.name_is_comparable(address, true)) AND (sanctions_address_script.entry IS NOT NULL) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_dismissed", "owner": "bank", "points": 0, "reason": "resembles {sanctions_dismissed.name}, entry {sanctions_dismissed.entry} of list {sanctions_dismissed.list}, but is no hit", "status": "shadow", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_dismissed.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND (sanctions_part.entry IS NULL) AND (sanctions_word.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_mention", "owner": "bank", "points": 0, "reason": "mentions an identifier of {sanctions_mention.name}, entry {sanctions_mention.entry} of list {sanctions_mention.list}", "status": "active", "decision": "review", "priority": 1000, "severity": "high", "condition": "(sanctions_mention.entry IS NOT NULL) AND risk_alert.at_least()"}, {"name": "sanctions_part", "owner": "bank", "points": 0, "reason": "name like {sanctions_part.name}, entry {sanctions_part.entry} of list {sanctions_part.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "high", "condition": "(sanctions_part.entry IS NOT NULL) AND (sanctions.entry IS NULL) AND risk_alert.at_least()"}, {"name": "sanctions_script", "owner": "bank", "points": 0, "reason": "the name is missing, or cannot be compared with the sanctions lists", "status": "active", "decision": "review", "priority": 1000, "severity": "medium", "condition": "(risk_alert.name_is_comparable(recipient) IS NOT TRUE) AND (sanctions_script.entry IS NOT NULL) AND risk_alert.at_least()", "alert_on_refusal": true}, {"name": "sanctions_word", "owner": "bank", "points": 0, "reason": "has the rare word of {sanctions_word.name}, entry {sanctions_word.entry} of list {sanctions_word.list}", "status": "active", "decision": "deny", "priority": 1000, "severity": "high", "condition": "(sanctions_word.entry IS NOT NULL) AND risk_alert.at_least()"}], "table": "public.parcels", "entity": "sender", "stream": "parcels", "deny_at": 80, "rescore": "address, recipient, sender", "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "sanctions", "match": "(risk_alert.name_score(event.recipient, sanctions.name, 3) >= (0.7)::double precision) AND (sanctions.delisted_at IS NULL) AND ((NOT sanctions.weak) OR ((sanctions.kind = 'organisation'::text) AND (sanctions.name ~~ '% %'::text) AND (risk_alert.name_score(event.recipient, sanctions.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(event.recipient, sanctions.name, sanctions.kind, 'name'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "(NOT sanctions.weak) AND (risk_alert.name_grade(event.recipient, sanctions.name, sanctions.kind) = 'certain'::text) DESC, risk_alert.name_score(event.recipient, sanctions.name, 3) DESC"}, {"name": "sanctions_script", "match": "(sanctions_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.recipient, sanctions_script.name)", "owner": "bank", "table": "risk_alert.sanctions_cause"}, {"name": "sanctions_part", "match": "(risk_alert.name_score(NULLIF(risk_alert.name_part(event.recipient), event.recipient), sanctions_part.name, 3) >= (0.7)::double precision) AND (sanctions_part.delisted_at IS NULL) AND ((NOT sanctions_part.weak) OR ((sanctions_part.kind = 'organisation'::text) AND (sanctions_part.name ~~ '% %'::text) AND (risk_alert.name_score(NULLIF(risk_alert.name_part(event.recipient), event.recipient), sanctions_part.name, 3) >= (0.8)::double precision))) AND (risk_alert.name_grade(NULLIF(risk_alert.name_part(event.recipient), event.recipient), sanctions_part.name, sanctions_part.kind, 'name'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_part.name <> sanctions_part.main_name"}, {"name": "sanctions_word", "match": "(sanctions_word.rare_words && risk_alert.rare_words(risk_alert.name_part(event.recipient))) AND (sanctions_word.delisted_at IS NULL) AND (sanctions_word.rare_words <@ risk_alert.rare_words(risk_alert.name_part(event.recipient))) AND ((risk_alert.name_score(risk_alert.name_part(event.recipient), sanctions_word.name, 3) < (0.7)::double precision) OR (NOT (risk_alert.name_grade(risk_alert.name_part(event.recipient), sanctions_word.name, sanctions_word.kind, 'name'::text) <> 'none'::text))) AND ((length((sanctions_word.rare_words)[1]) >= 10) OR (cardinality(sanctions_word.rare_words) > 1) OR (risk_alert.rare_words(risk_alert.name_part(event.recipient)) <@ risk_alert.rare_words(sanctions_word.name, true)))", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_word.name <> sanctions_word.main_name"}, {"name": "sanctions_dismissed", "match": "(risk_alert.name_score(event.recipient, sanctions_dismissed.name, 3) >= (0.7)::double precision) AND (sanctions_dismissed.delisted_at IS NULL) AND (NOT sanctions_dismissed.weak)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_dismissed.name <> sanctions_dismissed.main_name"}, {"name": "sanctions_mention", "match": "(sanctions_mention.identifier_keys && risk_alert.identifiers_in(event.recipient)) AND (sanctions_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.recipient, sanctions_mention.main_name)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_mention.name <> sanctions_mention.main_name"}, {"name": "sanctions_address", "match": "(risk_alert.name_score_in_text(event.address, sanctions_address.name) >= (0.7)::double precision) AND (sanctions_address.delisted_at IS NULL) AND (NOT sanctions_address.weak) AND ((sanctions_address.kind IS DISTINCT FROM 'vessel'::text) OR (sanctions_address.name ~~ '% %'::text) OR (risk_alert.name_score_in_text(event.address, sanctions_address.name) = (1)::double precision)) AND (risk_alert.name_grade(event.address, sanctions_address.name, sanctions_address.kind, 'address'::text) <> 'none'::text)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "risk_alert.name_score_in_text(event.address, sanctions_address.name) DESC"}, {"name": "sanctions_address_script", "match": "(sanctions_address_script.entry = 'script'::text) AND risk_alert.part_of_hit(event.address, sanctions_address_script.name)", "owner": "bank", "table": "risk_alert.sanctions_cause"}, {"name": "sanctions_address_dismissed", "match": "(risk_alert.name_score_in_text(event.address, sanctions_address_dismissed.name) >= (0.7)::double precision) AND (sanctions_address_dismissed.delisted_at IS NULL) AND (NOT sanctions_address_dismissed.weak)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_address_dismissed.name <> sanctions_address_dismissed.main_name"}, {"name": "sanctions_address_mention", "match": "(sanctions_address_mention.identifier_keys && risk_alert.identifiers_in(event.address)) AND (sanctions_address_mention.delisted_at IS NULL) AND risk_alert.part_of_hit(event.address, sanctions_address_mention.main_name)", "owner": "bank", "table": "risk_alert.sanctioned_names", "order_by": "sanctions_address_mention.name <> sanctions_address_mention.main_name"}]}	\N
24	guests	1	2027-01-08 15:47:02.350706+00	bank	1164	{"key": ["id"], "rules": [], "table": "public.guests", "stream": "guests", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at"}	\N
24	guests	2	2027-01-08 15:47:02.367956+00	bank	1165	{"key": ["id"], "rules": [], "table": "public.guests", "stream": "guests", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "bar", "match": "risk_alert.name_score(event.name, bar.name) >= (0.7)::double precision", "owner": "bank", "table": "public.barred", "order_by": "risk_alert.name_score(event.name, bar.name) DESC"}]}	\N
24	guests	4	2027-01-08 15:47:02.395868+00	bank	1167	{"key": ["id"], "rules": [{"name": "alike", "owner": "bank", "points": 10, "reason": "alike", "status": "active", "severity": "medium", "condition": "risk_alert.name_score(COALESCE(name, ''::text), 'Tarnovek, Oswin ('::text) >= (0.7)::double precision"}, {"name": "barred", "owner": "bank", "points": 60, "reason": "barred", "status": "active", "severity": "medium", "condition": "bar.name IS NOT NULL"}], "table": "public.guests", "stream": "guests", "deny_at": 80, "features": [], "suppress": "01:00:00", "review_at": 50, "event_time": "at", "references": [{"name": "bar", "match": "risk_alert.name_score(event.name, bar.name) >= (0.7)::double precision", "owner": "bank", "table": "public.barred", "order_by": "risk_alert.name_score(event.name, bar.name) DESC"}]}	\N
\.


--
-- Data for Name: sanctioned_names; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.sanctioned_names (list, entry, name, listed_at, delisted_at, weak, main_name, kind, birth_dates, countries, programmes, identifiers, identifier_keys, edition, relisted, rare_words) FROM stdin;
opensanctions	1	QUILLEBRAND, Zorváth	2027-01-08 15:46:56.31117+00	\N	f	QUILLEBRAND, Zorváth	person	{1961-05-17}	{PA}	{}	{"identifier: 751234567"}	{751234567}	1	\N	\N
opensanctions	2	MARNOQUE SHIPPING CO.	2027-01-08 15:46:56.31117+00	\N	f	ODDVARSK LINE	organisation	{}	{PA}	{}	{"identifier: ODVAPAPA"}	{ODVAPAPA}	1	\N	{marnoku}
opensanctions	2	ODDVARSK LINE	2027-01-08 15:46:56.31117+00	\N	f	ODDVARSK LINE	organisation	{}	{PA}	{}	{"identifier: ODVAPAPA"}	{ODVAPAPA}	1	\N	{odvarsk}
opensanctions	4	WEXMOOR, Brunhart	2027-01-08 15:46:56.31117+00	2027-01-08 15:46:57.134078+00	f	WEXMOOR, Brunhart	person	{}	{}	{}	{}	{}	2	\N	\N
opensanctions	3	TRESSOMIR, Ilvane	2027-01-08 15:46:56.31117+00	\N	f	TRESSOMIR, Ilvane	person	{1971-02-03}	{}	{}	{}	{}	2	\N	\N
opensanctions	5	YARROWICK, Fendrel	2027-01-08 15:46:57.134078+00	\N	f	YARROWICK, Fendrel	person	{}	{}	{}	{}	{}	2	\N	\N
\.


--
-- Data for Name: sanctions_list; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.sanctions_list (list, entries, names, edition, published_at, changed_at, loaded_at, loaded_by, last_entries, stale_after, unchanged_after) FROM stdin;
opensanctions	4	5	2	\N	2027-01-08 15:46:57.134078+00	2027-01-08 15:46:57.134078+00	bank	{5,3,2}	90 years	00:00:00
\.


--
-- Data for Name: snooze; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.snooze (snooze_id, stream_id, stream, entity, rules, until, reason, alert_id, snoozed_by, snoozed_at, entity_hash, pairs) FROM stdin;
1	2	logins	device=d1	{guessing}	2100-01-01 00:00:00+00	a known customer	5	bank	2027-01-08 15:46:55.465558+00	\N	\N
2	7	wires	customer=8	{sanctions_doubtful}	2100-01-01 00:00:00+00	waiting for the passport	24	bank	2027-01-08 15:46:56.786739+00	\N	{e44d41e26a558129c890f04cb64e7d4e}
\.


--
-- Data for Name: stream; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.stream (stream_id, name, relation, key, event_time, review_at, deny_at, suppress, version, layout_id, owner, created_at, epoch, epoch_version, epoch_role) FROM stdin;
6	orders	public.orders	{id}	at	50	80	01:00:00	6	16	bank	2027-01-08 15:46:55.718409+00	\N	\N	\N
13	remittances	public.remittances	{id}	at	50	80	01:00:00	3	32	bank	2027-01-08 15:46:59.010575+00	\N	\N	\N
4	withdrawals	public.withdrawals	{id}	at	50	80	00:00:00	7	11	bank	2027-01-08 15:46:55.298514+00	\N	\N	\N
18	bills	public.bills	{id}	at	50	80	01:00:00	3	45	bank	2027-01-08 15:47:00.538524+00	\N	\N	\N
7	wires	public.wires	{id}	at	50	80	01:00:00	2	19	bank	2027-01-08 15:46:56.358544+00	\N	\N	\N
2	logins	public.logins	{device,at}	at	50	80	00:00:00	3	6	bank	2027-01-08 15:46:54.926657+00	\N	\N	\N
12	payouts	public.payouts	{id}	at	50	80	01:00:00	8	30	bank	2027-01-08 15:46:58.618542+00	\N	\N	\N
8	clients	public.clients	{id}	since	50	80	01:00:00	2	21	bank	2027-01-08 15:46:56.870403+00	\N	\N	\N
1	payments	public.payments	{payment_id}	created_at	40	90	01:00:00	10	4	bank	2027-01-08 15:46:54.736928+00	1	9	bank
5	transfers	public.transfers	{id}	at	50	80	00:00:00	7	13	bank	2027-01-08 15:46:55.526546+00	\N	\N	\N
11	spendings	public.spendings	{id}	at	50	80	01:00:00	6	27	bank	2027-01-08 15:46:58.181678+00	\N	\N	\N
3	sales	public.sales	{id}	at	50	80	00:00:00	4	9	postgres	2027-01-08 15:46:55.174534+00	\N	\N	\N
9	refunds	public.refunds	{id}	at	50	80	01:00:00	2	23	bank	2027-01-08 15:46:57.20249+00	\N	\N	\N
14	charges	public.charges	{id}	at	50	80	01:00:00	3	34	bank	2027-01-08 15:46:59.462575+00	\N	\N	\N
10	copies	public.copies	{id}	at	50	80	01:00:00	1	24	bank	2027-01-08 15:46:57.892966+00	\N	\N	\N
19	taps	public.taps	{id}	at	50	80	01:00:00	1	47	bank	2027-01-08 15:47:00.725501+00	\N	\N	\N
15	bookings	public.bookings	{id}	at	50	80	01:00:00	2	36	bank	2027-01-08 15:46:59.602533+00	\N	\N	\N
23	parcels	public.parcels	{id}	at	50	80	01:00:00	2	58	bank	2027-01-08 15:47:01.835198+00	\N	\N	\N
17	moves	public.moves	{id}	at	50	80	01:00:00	6	43	bank	2027-01-08 15:47:00.190525+00	\N	\N	\N
16	wages	public.wages	{id}	at	50	80	01:00:00	6	40	bank	2027-01-08 15:46:59.709986+00	\N	\N	\N
20	tolls	public.tolls	{id}	at	50	80	01:00:00	1	49	bank	2027-01-08 15:47:00.725501+00	\N	\N	\N
21	swipes	public.swipes	{id}	at	50	80	01:00:00	4	52	bank	2027-01-08 15:47:00.898674+00	\N	\N	\N
22	topups	public.topups	{id}	at	50	80	01:00:00	2	55	bank	2027-01-08 15:47:01.676029+00	\N	\N	\N
24	guests	public.guests	{id}	at	50	80	01:00:00	4	60	bank	2027-01-08 15:47:02.346543+00	\N	\N	\N
\.


--
-- Data for Name: stream_option; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.stream_option (stream_id, entity, amount, label, label_delay, review_within, on_review_timeout, set_later, late_in_packs, payload, amount_sql, parties, party_kinds, draft, paid, void, forced) FROM stdin;
5	{account}	amount	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N
6	{card}	amount	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N
7	{customer}	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N
11	{card}	amount	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N
12	{account}	amount	risk_alert.confirmed()	\N	1 day	deny	{returned}	\N	\N	\N	\N	\N	\N	\N	\N	\N
13	{customer}	\N	\N	\N	1 day	deny	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N
14	\N	\N	\N	\N	\N	\N	\N	\N	body	\N	\N	\N	\N	\N	\N	\N
16	{employer}	\N	\N	\N	04:00:00	deny	\N	\N	\N	(cents)::numeric / 100.0	employer, iban	{employer,iban}	\N	status = ANY (ARRAY['sent'::text, 'offline'::text])	status = 'cancelled'::text	status = 'offline'::text
17	\N	amount	\N	\N	04:00:00	deny	\N	\N	\N	\N	from_purse, to_purse	{purse,purse}	\N	true	\N	\N
18	\N	amount	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	status = 'draft'::text	status = 'paid'::text	\N	\N
21	{wallet}	amount	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N
23	{sender}	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N
\.


--
-- Data for Name: timer; Type: TABLE DATA; Schema: risk_alert; Owner: postgres
--

COPY risk_alert.timer (stream_id, waited, event_time, event_id, key) FROM stdin;
5	0	2100-01-01 00:00:00+00	{2}	{2}
\.


--
-- Name: alarm_alarm_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.alarm_alarm_id_seq', 1, true);


--
-- Name: alert_alert_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.alert_alert_id_seq', 54, true);


--
-- Name: alert_change_change_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.alert_change_change_id_seq', 24, true);


--
-- Name: audit_entry_entry_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.audit_entry_entry_id_seq', 25, true);


--
-- Name: case_change_change_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.case_change_change_id_seq', 19, true);


--
-- Name: case_file_case_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.case_file_case_id_seq', 5, true);


--
-- Name: clearance_clearance_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.clearance_clearance_id_seq', 7, true);


--
-- Name: delivery_delivery_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.delivery_delivery_id_seq', 2, true);


--
-- Name: erasure_erasure_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.erasure_erasure_id_seq', 1, true);


--
-- Name: feature_feature_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.feature_feature_id_seq', 24, true);


--
-- Name: list_list_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.list_list_id_seq', 5, true);


--
-- Name: model_model_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.model_model_id_seq', 2, true);


--
-- Name: proposal_proposal_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.proposal_proposal_id_seq', 1, true);


--
-- Name: reference_reference_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.reference_reference_id_seq', 34, true);


--
-- Name: refused_event_refused_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.refused_event_refused_id_seq', 10, true);


--
-- Name: rule_rule_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.rule_rule_id_seq', 72, true);


--
-- Name: snooze_snooze_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.snooze_snooze_id_seq', 2, true);


--
-- Name: stream_stream_id_seq; Type: SEQUENCE SET; Schema: risk_alert; Owner: postgres
--

SELECT pg_catalog.setval('risk_alert.stream_stream_id_seq', 24, true);


--
-- Name: barred barred_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.barred
    ADD CONSTRAINT barred_pkey PRIMARY KEY (name);


--
-- Name: bills bills_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.bills
    ADD CONSTRAINT bills_pkey PRIMARY KEY (id);


--
-- Name: bookings bookings_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.bookings
    ADD CONSTRAINT bookings_pkey PRIMARY KEY (id);


--
-- Name: charges charges_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.charges
    ADD CONSTRAINT charges_pkey PRIMARY KEY (id);


--
-- Name: clients clients_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.clients
    ADD CONSTRAINT clients_pkey PRIMARY KEY (id);


--
-- Name: copies copies_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.copies
    ADD CONSTRAINT copies_pkey PRIMARY KEY (id);


--
-- Name: editions editions_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.editions
    ADD CONSTRAINT editions_pkey PRIMARY KEY (edition);


--
-- Name: exported_rules exported_rules_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.exported_rules
    ADD CONSTRAINT exported_rules_pkey PRIMARY KEY (stream);


--
-- Name: guests guests_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.guests
    ADD CONSTRAINT guests_pkey PRIMARY KEY (id);


--
-- Name: holders holders_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.holders
    ADD CONSTRAINT holders_pkey PRIMARY KEY (card);


--
-- Name: issued_keys issued_keys_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.issued_keys
    ADD CONSTRAINT issued_keys_pkey PRIMARY KEY (label);


--
-- Name: logins logins_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.logins
    ADD CONSTRAINT logins_pkey PRIMARY KEY (device, at);


--
-- Name: logins_2025 logins_2025_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.logins_2025
    ADD CONSTRAINT logins_2025_pkey PRIMARY KEY (device, at);


--
-- Name: logins_2026 logins_2026_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.logins_2026
    ADD CONSTRAINT logins_2026_pkey PRIMARY KEY (device, at);


--
-- Name: moves moves_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.moves
    ADD CONSTRAINT moves_pkey PRIMARY KEY (id);


--
-- Name: orders orders_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);


--
-- Name: parcels parcels_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.parcels
    ADD CONSTRAINT parcels_pkey PRIMARY KEY (id);


--
-- Name: payments payments_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.payments
    ADD CONSTRAINT payments_pkey PRIMARY KEY (payment_id);


--
-- Name: payouts payouts_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.payouts
    ADD CONSTRAINT payouts_pkey PRIMARY KEY (id);


--
-- Name: purses purses_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.purses
    ADD CONSTRAINT purses_pkey PRIMARY KEY (id);


--
-- Name: rates rates_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.rates
    ADD CONSTRAINT rates_pkey PRIMARY KEY (currency, since);


--
-- Name: refunds refunds_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.refunds
    ADD CONSTRAINT refunds_pkey PRIMARY KEY (id);


--
-- Name: remittances remittances_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.remittances
    ADD CONSTRAINT remittances_pkey PRIMARY KEY (id);


--
-- Name: sales sales_pkey; Type: CONSTRAINT; Schema: public; Owner: postgres
--

ALTER TABLE ONLY public.sales
    ADD CONSTRAINT sales_pkey PRIMARY KEY (id);


--
-- Name: spendings spendings_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.spendings
    ADD CONSTRAINT spendings_pkey PRIMARY KEY (id);


--
-- Name: swipes swipes_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.swipes
    ADD CONSTRAINT swipes_pkey PRIMARY KEY (id);


--
-- Name: taps taps_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.taps
    ADD CONSTRAINT taps_pkey PRIMARY KEY (id);


--
-- Name: tolls tolls_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.tolls
    ADD CONSTRAINT tolls_pkey PRIMARY KEY (id);


--
-- Name: topups topups_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.topups
    ADD CONSTRAINT topups_pkey PRIMARY KEY (id);


--
-- Name: transfers transfers_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.transfers
    ADD CONSTRAINT transfers_pkey PRIMARY KEY (id);


--
-- Name: wages wages_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.wages
    ADD CONSTRAINT wages_pkey PRIMARY KEY (id);


--
-- Name: wires wires_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.wires
    ADD CONSTRAINT wires_pkey PRIMARY KEY (id);


--
-- Name: withdrawals withdrawals_pkey; Type: CONSTRAINT; Schema: public; Owner: bank
--

ALTER TABLE ONLY public.withdrawals
    ADD CONSTRAINT withdrawals_pkey PRIMARY KEY (id);


--
-- Name: guests_alike; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX guests_alike ON public.guests USING btree (((risk_alert.name_score(name, 'Oswin Tarnovek'::text) >= (0.7)::double precision)));


--
-- Name: moves_from_purse_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX moves_from_purse_at_idx ON public.moves USING btree (from_purse, at);


--
-- Name: orders_card_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX orders_card_at_idx ON public.orders USING btree (card, at);


--
-- Name: payments_card_id_created_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX payments_card_id_created_at_idx ON public.payments USING btree (card_id, created_at);


--
-- Name: payouts_account_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX payouts_account_at_idx ON public.payouts USING btree (account, at);


--
-- Name: payouts_payee_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX payouts_payee_at_idx ON public.payouts USING btree (payee, at);


--
-- Name: purses_owner_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX purses_owner_idx ON public.purses USING btree (owner);


--
-- Name: sales_shop_at_idx; Type: INDEX; Schema: public; Owner: postgres
--

CREATE INDEX sales_shop_at_idx ON public.sales USING btree (shop, at);


--
-- Name: spendings_card_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX spendings_card_at_idx ON public.spendings USING btree (card, at);


--
-- Name: swipes_wallet_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX swipes_wallet_at_idx ON public.swipes USING btree (wallet, at);


--
-- Name: taps_tag_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX taps_tag_at_idx ON public.taps USING btree (tag, at);


--
-- Name: tolls_tag_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX tolls_tag_at_idx ON public.tolls USING btree (tag, at);


--
-- Name: topups_card_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX topups_card_at_idx ON public.topups USING btree (card, at);


--
-- Name: transfers_account_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX transfers_account_at_idx ON public.transfers USING btree (account, at);


--
-- Name: wages_employer_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX wages_employer_at_idx ON public.wages USING btree (employer, at);


--
-- Name: withdrawals_account_at_idx; Type: INDEX; Schema: public; Owner: bank
--

CREATE INDEX withdrawals_account_at_idx ON public.withdrawals USING btree (account, at);


--
-- Name: logins_2025_pkey; Type: INDEX ATTACH; Schema: public; Owner: bank
--

ALTER INDEX public.logins_pkey ATTACH PARTITION public.logins_2025_pkey;


--
-- Name: logins_2026_pkey; Type: INDEX ATTACH; Schema: public; Owner: bank
--

ALTER INDEX public.logins_pkey ATTACH PARTITION public.logins_2026_pkey;


--
-- Name: bills risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.bills FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: bookings risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.bookings FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: charges risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.charges FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: clients risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.clients FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: copies risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.copies FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: guests risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.guests FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: logins risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.logins FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: moves risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.moves FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: orders risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.orders FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: parcels risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.parcels FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: payments risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.payments FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: payouts risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.payouts FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: refunds risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.refunds FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: remittances risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.remittances FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: sales risk_alert_capture; Type: TRIGGER; Schema: public; Owner: postgres
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.sales FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: spendings risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.spendings FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: swipes risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.swipes FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: taps risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.taps FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: tolls risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.tolls FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: topups risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.topups FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: transfers risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.transfers FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: wages risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.wages FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: wires risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.wires FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: withdrawals risk_alert_capture; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_capture AFTER INSERT OR DELETE OR UPDATE ON public.withdrawals FOR EACH ROW EXECUTE FUNCTION risk_alert.capture();


--
-- Name: barred risk_alert_reference; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_reference AFTER INSERT OR DELETE OR UPDATE ON public.barred FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference();

ALTER TABLE public.barred ENABLE ALWAYS TRIGGER risk_alert_reference;


--
-- Name: holders risk_alert_reference; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_reference AFTER INSERT OR DELETE OR UPDATE ON public.holders FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference();

ALTER TABLE public.holders ENABLE ALWAYS TRIGGER risk_alert_reference;


--
-- Name: purses risk_alert_reference; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_reference AFTER INSERT OR DELETE OR UPDATE ON public.purses FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference();

ALTER TABLE public.purses ENABLE ALWAYS TRIGGER risk_alert_reference;


--
-- Name: rates risk_alert_reference; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_reference AFTER INSERT OR DELETE OR UPDATE ON public.rates FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference();

ALTER TABLE public.rates ENABLE ALWAYS TRIGGER risk_alert_reference;


--
-- Name: bills risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON public.bills FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'updates=true');


--
-- Name: charges risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.charges FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'result_column=risk');


--
-- Name: moves risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON public.moves FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=pending', 'updates=true');


--
-- Name: orders risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.orders FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'concurrency=serial', 'on_failure=closed', 'result_column=risk');


--
-- Name: parcels risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.parcels FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_failure=closed');


--
-- Name: payouts risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON public.payouts FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'updates=true');


--
-- Name: remittances risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.remittances FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_failure=closed');


--
-- Name: spendings risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.spendings FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'concurrency=pending');


--
-- Name: swipes risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.swipes FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision');


--
-- Name: taps risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.taps FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision');


--
-- Name: tolls risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.tolls FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '');


--
-- Name: wages risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT OR UPDATE ON public.wages FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_deny=error', 'concurrency=pending', 'updates=true');


--
-- Name: wires risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.wires FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'on_failure=closed');


--
-- Name: withdrawals risk_alert_screen; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_screen BEFORE INSERT ON public.withdrawals FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('score', 'decision', 'on_deny=skip', 'concurrency=serial');


--
-- Name: bills risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.bills FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: bookings risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.bookings FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: charges risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.charges FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: clients risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.clients FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: copies risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.copies FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: guests risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.guests FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: logins risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.logins FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: moves risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.moves FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: orders risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.orders FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: parcels risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.parcels FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: payments risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.payments FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: payouts risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.payouts FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: refunds risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.refunds FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: remittances risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.remittances FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: sales risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: postgres
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.sales FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: spendings risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.spendings FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: swipes risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.swipes FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: taps risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.taps FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: tolls risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.tolls FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: topups risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.topups FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: transfers risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.transfers FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: wages risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.wages FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: wires risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.wires FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: withdrawals risk_alert_truncate; Type: TRIGGER; Schema: public; Owner: bank
--

CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON public.withdrawals FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture();


--
-- Name: SCHEMA public; Type: ACL; Schema: -; Owner: pg_database_owner
--

GRANT CREATE ON SCHEMA public TO bank;


--
-- Name: TABLE rules; Type: ACL; Schema: risk_alert; Owner: postgres
--

REVOKE SELECT ON TABLE risk_alert.rules FROM risk_alert_analyst;


--
-- Name: TABLE worst; Type: ACL; Schema: public; Owner: postgres
--

GRANT SELECT ON TABLE public.worst TO auditor;


--
-- Name: TABLE alert_history; Type: ACL; Schema: risk_alert; Owner: postgres
--

GRANT SELECT ON TABLE risk_alert.alert_history TO auditor;


--
-- PostgreSQL database dump complete
--


