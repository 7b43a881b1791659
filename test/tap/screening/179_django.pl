# A Django application (fixtures/django_shop.py) pays through a screen, in all three on_deny modes.
# The limit is 1,000 per account, and Django sets the event times.  The model of doc/applications.md
# pays into the tutorial's table.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Test::More;

# Debian's, whatever other one comes first in PATH
my $python = '/usr/bin/python3';
plan skip_all => 'python3-django or python3-psycopg2 is not installed'
  if system($python, '-c', 'import django, psycopg2');

my $node = new_node('django');
local $ENV{PGHOST} = $node->host;
local $ENV{PGPORT} = $node->port;

# Retries and repeated saves end alike in all modes
my %always = (
	save_again => 'ok: 600 approve',
	bulk_retry => 'ok: 600 approve',
	duplicate => '23505: 600 approve');

# With skip, Django misses the key that RETURNING should bring, and raises an exception of its own
my %expected = (
	mark => {
		save => 'ok: 600 approve, 500 deny',
		bulk_create => 'ok: 600 approve, 500 deny, 300 approve',
		get_or_create => 'ok: 600 approve, 600 deny',
		atomic => 'ok: 600 approve, 500 deny',
		savepoint => 'ok: 600 approve, 500 deny, 400 approve'
	},
	skip => {
		save => 'no row returned: 600 approve',
		bulk_create => 'no row returned: none',
		get_or_create => 'no row returned: 600 approve',
		atomic => 'no row returned: none',
		savepoint => 'ok: 600 approve, 400 approve'
	},
	error => {
		save => 'RA001: 600 approve',
		bulk_create => 'RA001: none',
		get_or_create => 'RA001: 600 approve',
		atomic => 'RA001: none',
		savepoint => 'ok: 600 approve, 400 approve'
	});

foreach my $mode (sort keys %expected)
{
	my ($out, $err) = ('', '');

	IPC::Run::run([ $python, 'test/tap/fixtures/django_shop.py', $mode ], '>', \$out, '2>', \$err);
	is("$?$err", 0, "$mode: the application runs");
	is_deeply({ $out =~ /^(\w+): (.*)$/mg }, { %always, %{ $expected{$mode} } },
		"$mode: each scenario ends as it should");

	drain($node);
	is($node->safe_psql('postgres', qq{SELECT
		(SELECT count(*) FROM risk_alert.alert_events WHERE stream = 'payment_$mode'),
		(SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'payment_$mode')}),
		$mode eq 'mark' ? '5|0' : '5|5', "$mode: each denied payment is recorded once, and no retry");
}

# ---- the example of the manual ----

my $page = 'doc/applications.md';
my @blocks = (example_blocks($page), grep { $_->{section} eq 'ORMs' } readme_blocks($page));
my ($model) = map { $_->{kind} eq 'python' ? $_->{text} : () } @blocks;

$node->safe_psql('postgres', $_->{text}) foreach grep { $_->{kind} eq 'sql' } @blocks;
$model =~ s/class Meta:\n\K/        app_label = "shop"\n/ or die "$page has no model";
my ($out, $err) = run_command([ $python, '-c', <<"PYTHON" ]);
import django, django.conf
django.conf.settings.configure(
    USE_TZ=True, DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}})
django.setup()
$model
with transaction.atomic():
    print(pay(9, 600), pay(9, 500), pay(9, 400))
payment = Payment.objects.latest("pk")
payment.save()
payment.amount += 1
try:
    payment.save()
except DatabaseError as error:
    print(error.__cause__.pgcode)
PYTHON
is("$out$err", "approve deny approve\nRA001", "$page: the limit holds for new and for changed payments");

$node->stop;
done_testing();
