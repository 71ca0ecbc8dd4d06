-- An application at Supabase. corpus_test.go describes the format.
create type public.rank as enum ('guest', 'host');
create table public.tiers (id int generated always as identity primary key, code text not null unique);
create table public.people (id uuid primary key references auth.users on delete cascade, handle text, motto text, tier int references public.tiers);
create table public.clubs (id uuid primary key default gen_random_uuid(), title varchar(60) not null check (length(title) < 20), posts int not null default 0);
create table public.seats (club uuid references public.clubs, person uuid references public.people on delete cascade,
  rank public.rank not null default 'guest', primary key (club, person));
create table public.posts (id bigserial primary key, club uuid not null references public.clubs,
  author uuid not null default auth.uid() references public.people, body text not null, stars int, removed_at timestamptz);
create table public.history (id bigserial primary key, post bigint, deed text not null check (deed in ('INSERT', 'UPDATE')));
create view public.handles as select id, handle from public.people;
revoke all on public.handles from anon;

create function public.has_seat(wanted uuid) returns bool language sql stable security definer set search_path = '' as
  $$ select exists (select from public.seats where club = wanted and person = auth.uid()) $$;
create function public.welcome() returns trigger language plpgsql security definer set search_path = '' as
  $$ begin insert into public.people (id) values (new.id); return new; end $$;
create trigger welcome after insert on auth.users for each row execute function public.welcome();
create function public.count_hosts(wanted uuid) returns bigint language plpgsql as
  $$ begin return (select count(*) from seats where club = wanted and rank = 'host'); end $$;
create function public.log_post() returns trigger language plpgsql security definer set search_path = '' as
  $$ begin insert into public.history (post, deed) values (new.id, tg_op); return new; end $$;
create trigger log after insert on public.posts for each row execute function public.log_post();
create function public.long_broken() returns void language plpgsql as $$ begin delete from gone; end $$;

alter table public.tiers enable row level security;
alter table public.people enable row level security;
alter table public.clubs enable row level security;
alter table public.seats enable row level security;
alter table public.posts enable row level security;
alter table public.history enable row level security;
create policy own on public.people to authenticated using (id = auth.uid());
create policy seated on public.clubs for select to authenticated using (public.has_seat(id));
create policy seated on public.seats for select to authenticated using (public.has_seat(club));
create policy seated on public.posts to authenticated using (public.has_seat(club));

create table public.bells (person uuid not null references public.people, about text);
create table public.diaries (id serial primary key, keeper uuid not null references public.people, is_open bool not null default false);
alter table public.bells enable row level security;
alter table public.diaries enable row level security;
create policy own on public.bells to authenticated using (person = auth.uid());
create policy reading on public.diaries for select to authenticated using (keeper = auth.uid());
create policy writing on public.diaries for insert to authenticated with check (keeper = auth.uid());

insert into public.tiers (code) values ('free');
insert into auth.users (id, email) select md5(name)::uuid, name || '@example.com' from unnest('{ida,ole}'::text[]) name;
insert into public.clubs (id, title) values (md5('chess')::uuid, 'Chess');
insert into public.seats values (md5('chess')::uuid, md5('ida')::uuid, 'host');
insert into public.posts (club, author, body) values (md5('chess')::uuid, md5('ida')::uuid, 'Hello'), (md5('chess')::uuid, md5('ole')::uuid, 'Bye');
insert into public.diaries (keeper) values (md5('ida')::uuid);
-- as authenticated ida: insert into diaries (keeper) values (auth.uid()) returning diaries.*
-- as supabase_auth_admin: insert into users (id, email, raw_user_meta_data) values (gen_random_uuid(), 'eva@example.com', '{}')
-- as authenticated ida: select body from posts
-- as authenticated ole: select body from posts
-- as authenticated ida: select handle from handles
-- as authenticated ida: insert into posts (club, body) values (md5('chess')::uuid, 'Again')
-- as authenticated ida: update posts set removed_at = now() where id = 1
-- as authenticated ida: delete from posts where id = 1
-- as authenticated ida: select count_hosts(md5('chess')::uuid)

-- file: sign-up calls an extension without its schema
create or replace function public.welcome() returns trigger language plpgsql security definer set search_path = public as
  $$ begin insert into people (id, handle) values (new.id, encode(digest(new.email, 'sha1'), 'hex')); return new; end $$;
-- says: Sign-up will fail: welcome calls digest(

-- file: sign-up loses its owner's rights
alter function public.welcome() security invoker;
-- says: Sign-up may fail: in welcome, permission denied for table people

-- file: sign-up casts to a type outside its path
create or replace function public.welcome() returns trigger language plpgsql security definer set search_path = '' as
  $$ begin insert into public.people (id, motto) values (new.id, 'guest'::rank); return new; end $$;
-- says: Sign-up will fail: welcome uses rank, which it cannot find

-- file: sign-up runs its trigger twice
create trigger welcome_again after insert on auth.users for each row execute function public.welcome();
-- says: Sign-up may fail: in welcome, duplicate key

-- file: sign-up looks up a tier
create table public.plans (person uuid primary key references auth.users on delete cascade, tier int not null references public.tiers);
alter table public.plans enable row level security;
create or replace function public.welcome() returns trigger language plpgsql security definer set search_path = '' as $$
begin
  insert into public.people (id, handle) values (new.id, split_part(new.email, '@', 1));
  insert into public.plans (person, tier) values (new.id, (select id from public.tiers where code = 'free'));
  return new;
end $$;

-- file: a function gets an empty path
alter function public.count_hosts set search_path = '';
-- says: Calls of count_hosts will fail: relation "seats" does not exist

-- file: a function gets a fixed path
alter function public.count_hosts set search_path = public;

-- file: a trigger writes to a closed table
alter function public.log_post() security invoker;
-- says: Inserts into posts may fail: in log_post, new row violates row-level security

-- file: a trigger logs a value that its table refuses
create trigger log_more after delete on public.posts for each row execute function public.log_post();
-- says: Deletes from posts may fail

-- file: a trigger logs updates too
create trigger log_more after update on public.posts for each row execute function public.log_post();

-- file: a helper forgets the user
create or replace function public.has_seat(wanted uuid) returns bool language sql stable security definer set search_path = '' as
  $$ select exists (select from public.seats where club = wanted and auth.uid() is not null) $$;
-- says: Signed-in users can now read other users' rows in clubs, posts and seats

-- file: a helper recurses through a policy
alter function public.has_seat security invoker;
-- says: endless recursion

-- file: a helper reads a claim that nobody has
create or replace function public.has_seat(wanted uuid) returns bool language sql stable security definer set search_path = '' as
  $$ select exists (select from public.seats where club = wanted and person::text = auth.jwt() ->> 'user_id') $$;
-- says: Signed-in users can no longer read their own rows in posts

-- file: a helper changes its language
create or replace function public.has_seat(wanted uuid) returns bool language plpgsql stable security definer set search_path = '' as
  $$ begin perform from public.seats where club = wanted and person = (select auth.uid()); return found; end $$;

-- file: a policy hides the row that an update writes
alter policy seated on public.posts using (public.has_seat(club) and removed_at is null);
-- says: A policy now refuses some updates

-- file: a view gets the rights of its reader
alter view public.handles set (security_invoker);
-- says: can no longer read other users' rows in handles

-- file: a guarded function returns another type
create function public.list_titles() returns table (label text) language plpgsql as $$
begin
  if not exists (select from seats where rank = 'host') then raise insufficient_privilege; end if;
  return query select title from clubs;
end $$;
-- as authenticated ida: select list_titles()
-- says: list_titles has a statement that will fail: structure of query

-- file: a guarded function works
create function public.list_titles() returns table (label text) language plpgsql as $$
begin
  if not exists (select from seats where rank = 'host' and person = auth.uid()) then raise insufficient_privilege; end if;
  return query select title::text from clubs;
end $$;
-- as authenticated ida: select list_titles()

-- file: a function for users reads auth.users
create function public.my_address() returns text language sql as $$ select email from auth.users where id = auth.uid() $$;
-- as authenticated ida: select my_address()
-- says: permission denied for table users

-- file: a new table counts its rows in another one
create table public.likes (post bigint references public.posts on delete cascade, person uuid default auth.uid(), primary key (post, person));
alter table public.likes enable row level security;
create policy own on public.likes to authenticated using (person = auth.uid());
create function public.count_like() returns trigger language plpgsql security definer set search_path = '' as
  $$ begin update public.posts set stars = coalesce(stars, 0) + 1 where id = new.post; return null; end $$;
create trigger count after insert on public.likes for each row execute function public.count_like();
-- as authenticated ida: insert into likes (post) values (1)

-- file: a reply notifies the author
create table public.replies (post bigint references public.posts on delete cascade, person uuid references public.people);
alter table public.replies enable row level security;
create policy own on public.replies to authenticated using (person = auth.uid());
-- as authenticated ida: insert into replies values (2, auth.uid())
create function public.ring() returns trigger language plpgsql set search_path = public as
  $$ begin insert into bells (person) select author from posts where id = new.post and author <> new.person; return null; end $$;
create trigger ring after insert on public.replies for each row execute function public.ring();
-- says: Inserts into replies may fail: in ring, new row violates row-level security policy for table "bells"

-- file: a reply notifies the author with the owner's rights
create table public.replies (post bigint references public.posts on delete cascade, person uuid references public.people);
alter table public.replies enable row level security;
create policy own on public.replies to authenticated using (person = auth.uid());
-- as authenticated ida: insert into replies values (2, auth.uid())
create function public.ring() returns trigger language plpgsql security definer set search_path = public as
  $$ begin insert into bells (person) select author from posts where id = new.post; return null; end $$;
create trigger ring after insert on public.replies for each row execute function public.ring();

-- file: a reply notifies its own writer
create table public.replies (post bigint references public.posts on delete cascade, person uuid references public.people);
alter table public.replies enable row level security;
create policy own on public.replies to authenticated using (person = auth.uid());
-- as authenticated ida: insert into replies values (2, auth.uid())
create function public.ring() returns trigger language plpgsql set search_path = public as
  $$ begin insert into bells (person) values (new.person); return null; end $$;
create trigger ring after insert on public.replies for each row execute function public.ring();

-- file: an edit notifies the author
create function public.ring() returns trigger language plpgsql set search_path = public as
  $$ begin insert into bells (person) values (new.author); return null; end $$;
create trigger ring after update on public.posts for each row execute function public.ring();
-- as authenticated ida: update posts set stars = 1 where id = 2
-- says: Updates of posts may fail

-- file: a letter notifies its recipient
create table public.letters (sender uuid references auth.users, recipient uuid references auth.users);
alter table public.letters enable row level security;
create policy own on public.letters to authenticated using (sender = auth.uid());
create function public.ring() returns trigger language plpgsql set search_path = public as
  $$ begin insert into bells (person) values (new.recipient); return null; end $$;
create trigger ring after insert on public.letters for each row execute function public.ring();
-- as authenticated ida: insert into letters values (auth.uid(), md5('ole')::uuid)
-- says: Inserts into letters may fail

-- file: a page notifies the keeper of a private diary
create table public.pages (diary int references public.diaries, person uuid references public.people);
alter table public.pages enable row level security;
create policy own on public.pages to authenticated using (person = auth.uid());
create function public.ring() returns trigger language plpgsql set search_path = public as
  $$ begin insert into bells (person) values ((select keeper from diaries where id = new.diary)); return null; end $$;
create trigger ring after insert on public.pages for each row execute function public.ring();
-- as authenticated ida: insert into pages values (1, auth.uid())

-- file: a policy looks up the row that an insert returns
create function public.keeps(wanted int) returns bool language sql stable security definer set search_path = public as
  $$ select exists (select from diaries where id = wanted and keeper = auth.uid()) $$;
alter policy reading on public.diaries using (public.keeps(id));
-- says: Inserts that return the new row of diaries may fail

-- file: a policy hides the row that an insert returns
create policy opened on public.diaries as restrictive for select to authenticated using (is_open);
-- says: Inserts that return the new row of diaries may fail

-- file: a policy looks up a row that no insert returns
create function public.is_stored(wanted bigint) returns bool language sql stable security definer set search_path = public as
  $$ select exists (select from posts where id = wanted) $$;
alter policy seated on public.posts using (public.has_seat(club) and public.is_stored(id)) with check (public.has_seat(club));
