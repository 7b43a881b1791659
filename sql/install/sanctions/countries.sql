-- Codes of countries.  OFAC and the UN write English names, and users have codes of two or three letters.

-- Returns a comma-separated table in which each ISO 3166 code, in capitals, follows the spellings of its country.
-- These are normalized as country_code() normalizes its argument.
CREATE FUNCTION risk_alert_internal._country_spellings() RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN
        ',ad,and,andorra,AD,ae,are,unitedarabemirates,uae,AE,af,afg,afghanistan,AF,ag,atg,antiguabarbuda,AG,ai,aia,anguilla,AI'
        ',al,alb,albania,AL,am,arm,armenia,AM,ao,ago,angola,AO,aq,ata,antarctica,AQ,ar,arg,argentina,AR,as,asm,americansamoa,AS'
        ',at,aut,austria,AT,au,aus,australia,AU,aw,abw,aruba,AW,ax,ala,landislands,AX,az,aze,azerbaijan,AZ'
        ',ba,bih,bosniaherzegovina,BA,bb,brb,barbados,BB,bd,bgd,bangladesh,BD,be,bel,belgium,BE,bf,bfa,burkinafaso,BF'
        ',bg,bgr,bulgaria,BG,bh,bhr,bahrain,BH,bi,bdi,burundi,BI,bj,ben,benin,BJ,bl,blm,stbarthlemy,BL,bm,bmu,bermuda,BM'
        ',bn,brn,brunei,bruneidarussalam,BN,bo,bol,bolivia,BO,bq,bes,caribbeannetherlands,BQ,br,bra,brazil,BR,bs,bhs,bahamas,BS'
        ',bt,btn,bhutan,BT,bv,bvt,bouvetisland,BV,bw,bwa,botswana,BW,by,blr,belarus,BY,bz,blz,belize,BZ,ca,can,canada,CA'
        ',cc,cck,cocoskeelingislands,CC,cd,cod,congokinshasa,democraticrepubliccongo,drcongo,drc,CD'
        ',cf,caf,centralafricanrepublic,CF,cg,cog,congobrazzaville,congo,republiccongo,CG,ch,che,switzerland,CH'
        ',ci,civ,ctedivoire,cotedivoire,ivorycoast,CI,ck,cok,cookislands,CK,cl,chl,chile,CL,cm,cmr,cameroon,CM,cn,chn,china,CN'
        ',co,col,colombia,CO,cr,cri,costarica,CR,cu,cub,cuba,CU,cv,cpv,capeverde,caboverde,CV,cw,cuw,curaao,curacao,CW'
        ',cx,cxr,christmasisland,CX,cy,cyp,cyprus,CY,cz,cze,czechia,czechrepublic,CZ,de,deu,germany,DE,dj,dji,djibouti,DJ'
        ',dk,dnk,denmark,DK,dm,dma,dominica,DM,do,dom,dominicanrepublic,DO,dz,dza,algeria,DZ,ec,ecu,ecuador,EC'
        ',ee,est,estonia,EE,eg,egy,egypt,EG,eh,esh,westernsahara,EH,er,eri,eritrea,ER,es,esp,spain,ES,et,eth,ethiopia,ET'
        ',fi,fin,finland,FI,fj,fji,fiji,FJ,fk,flk,falklandislands,FK,fm,fsm,micronesia,FM,fo,fro,faroeislands,FO'
        ',fr,fra,france,FR,ga,gab,gabon,GA'
        ',gb,gbr,unitedkingdom,uk,greatbritain,unitedkingdomgreatbritainnorthernireland,england,scotland,wales,GB'
        ',gd,grd,grenada,GD,ge,geo,georgia,GE,gf,guf,frenchguiana,GF,gg,ggy,guernsey,GG,gh,gha,ghana,GH,gi,gib,gibraltar,GI'
        ',gl,grl,greenland,GL,gm,gmb,gambia,GM,gn,gin,guinea,GN,gp,glp,guadeloupe,GP,gq,gnq,equatorialguinea,GQ'
        ',gr,grc,greece,el,GR,gs,sgs,southgeorgiasouthsandwichislands,GS,gt,gtm,guatemala,GT,gu,gum,guam,GU'
        ',gw,gnb,guineabissau,GW,gy,guy,guyana,GY,hk,hkg,hongkongsarchina,hongkong,chinahongkongspecialadministrativeregion,HK'
        ',hm,hmd,heardmcdonaldislands,HM,hn,hnd,honduras,HN,hr,hrv,croatia,HR,ht,hti,haiti,HT,hu,hun,hungary,HU'
        ',id,idn,indonesia,ID,ie,irl,ireland,IE,il,isr,israel,IL,im,imn,isleman,IM,in,ind,india,IN'
        ',io,iot,britishindianoceanterritory,IO,iq,irq,iraq,IQ,ir,irn,iran,iranislamicrepublic,islamicrepubliciran,IR'
        ',is,isl,iceland,IS,it,ita,italy,IT,je,jey,jersey,JE,jm,jam,jamaica,JM,jo,jor,jordan,JO,jp,jpn,japan,JP,ke,ken,kenya,KE'
        ',kg,kgz,kyrgyzstan,KG,kh,khm,cambodia,KH,ki,kir,kiribati,KI,km,com,comoros,KM,kn,kna,stkittsnevis,KN'
        ',kp,prk,northkorea,democraticpeoplesrepublickorea,dprk,KP,kr,kor,southkorea,republickorea,KR,kw,kwt,kuwait,KW'
        ',ky,cym,caymanislands,KY,kz,kaz,kazakhstan,KZ,la,lao,laos,laopeoplesdemocraticrepublic,LA,lb,lbn,lebanon,LB'
        ',lc,lca,stlucia,LC,li,lie,liechtenstein,LI,lk,lka,srilanka,LK,lr,lbr,liberia,LR,ls,lso,lesotho,LS,lt,ltu,lithuania,LT'
        ',lu,lux,luxembourg,LU,lv,lva,latvia,LV,ly,lby,libya,LY,ma,mar,morocco,MA,mc,mco,monaco,MC'
        ',md,mda,moldova,republicmoldova,MD,me,mne,montenegro,ME,mf,maf,stmartin,MF,mg,mdg,madagascar,MG'
        ',mh,mhl,marshallislands,MH,mk,mkd,northmacedonia,macedonia,formeryugoslavrepublicmacedonia,MK,ml,mli,mali,ML'
        ',mm,mmr,myanmarburma,myanmar,burma,MM,mn,mng,mongolia,MN,mo,mac,macaosarchina,macao,macau,MO'
        ',mp,mnp,northernmarianaislands,MP,mq,mtq,martinique,MQ,mr,mrt,mauritania,MR,ms,msr,montserrat,MS,mt,mlt,malta,MT'
        ',mu,mus,mauritius,MU,mv,mdv,maldives,MV,mw,mwi,malawi,MW,mx,mex,mexico,MX,my,mys,malaysia,MY,mz,moz,mozambique,MZ'
        ',na,nam,namibia,NA,nc,ncl,newcaledonia,NC,ne,ner,niger,NE,nf,nfk,norfolkisland,NF,ng,nga,nigeria,NG'
        ',ni,nic,nicaragua,NI,nl,nld,netherlands,NL,no,nor,norway,NO,np,npl,nepal,NP,nr,nru,nauru,NR,nu,niu,niue,NU'
        ',nz,nzl,newzealand,NZ,om,omn,oman,OM,pa,pan,panama,PA,pe,per,peru,PE,pf,pyf,frenchpolynesia,PF'
        ',pg,png,papuanewguinea,PG,ph,phl,philippines,PH,pk,pak,pakistan,PK,pl,pol,poland,PL,pm,spm,stpierremiquelon,PM'
        ',pn,pcn,pitcairnislands,PN,pr,pri,puertorico,PR'
        ',ps,pse,palestinianterritories,palestine,statepalestine,palestinian,westbank,gaza,PS,pt,prt,portugal,PT'
        ',pw,plw,palau,PW,py,pry,paraguay,PY,qa,qat,qatar,QA,re,reu,runion,RE,ro,rou,romania,RO,rs,srb,serbia,RS'
        ',ru,rus,russia,russianfederation,RU,rw,rwa,rwanda,RW,sa,sau,saudiarabia,SA,sb,slb,solomonislands,SB'
        ',sc,syc,seychelles,SC,sd,sdn,sudan,SD,se,swe,sweden,SE,sg,sgp,singapore,SG,sh,shn,sthelena,SH,si,svn,slovenia,SI'
        ',sj,sjm,svalbardjanmayen,SJ,sk,svk,slovakia,SK,sl,sle,sierraleone,SL,sm,smr,sanmarino,SM,sn,sen,senegal,SN'
        ',so,som,somalia,SO,sr,sur,suriname,SR,ss,ssd,southsudan,SS,st,stp,sotomprncipe,ST,sv,slv,elsalvador,SV'
        ',sx,sxm,sintmaarten,SX,sy,syr,syria,syrianarabrepublic,SY,sz,swz,eswatini,swaziland,SZ,tc,tca,turkscaicosislands,TC'
        ',td,tcd,chad,TD,tf,atf,frenchsouthernterritories,TF,tg,tgo,togo,TG,th,tha,thailand,TH,tj,tjk,tajikistan,TJ'
        ',tk,tkl,tokelau,TK,tl,tls,timorleste,TL,tm,tkm,turkmenistan,TM,tn,tun,tunisia,TN,to,ton,tonga,TO'
        ',tr,tur,turkey,turkiye,trkiye,TR,tt,tto,trinidadtobago,TT,tv,tuv,tuvalu,TV,tw,twn,taiwan,TW'
        ',tz,tza,tanzania,unitedrepublictanzania,TZ,ua,ukr,ukraine,UA,ug,uga,uganda,UG,um,umi,usoutlyingislands,UM'
        ',us,usa,unitedstates,unitedstatesamerica,US,uy,ury,uruguay,UY,uz,uzb,uzbekistan,UZ,va,vat,vaticancity,VA'
        ',vc,vct,stvincentgrenadines,VC,ve,ven,venezuela,venezuelabolivarianrepublic,VE,vg,vgb,britishvirginislands,VG'
        ',vi,vir,usvirginislands,VI,vn,vnm,vietnam,VN,vu,vut,vanuatu,VU,wf,wlf,wallisfutuna,WF,ws,wsm,samoa,WS,xk,xkx,kosovo,XK'
        ',ye,yem,yemen,YE,yt,myt,mayotte,YT,za,zaf,southafrica,ZA,zm,zmb,zambia,ZM,zw,zwe,zimbabwe,ZW';
COMMENT ON FUNCTION risk_alert_internal._country_spellings() IS 'internal: the names and codes of all countries';

CREATE FUNCTION risk_alert_internal._country_code(country text, spellings text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- swap the parts around a comma, so that "Korea, North" becomes "North Korea"
    words text := regexp_replace(replace(lower(country COLLATE "C"), 'saint ', 'st '), '^([^,]*),(.*)', E'\\2 \\1');
    reduced text := regexp_replace(regexp_replace(words, E'(?!^and$)\\m(the|of|and|region)\\M', '', 'g'), '[^a-z]', '', 'g');
    place int := strpos(spellings COLLATE "C", ',' || reduced || ',');
BEGIN
    IF country ~* '^ *n *[-./] *a[. ]*$' THEN
        RETURN NULL;    -- "not available", not Namibia
    ELSIF place = 0 THEN
        place := strpos(spellings COLLATE "C", ',' || regexp_replace(lower(country COLLATE "C"), '[^a-z]', '', 'g') || ',');
    END IF;
    RETURN substring(substr(spellings COLLATE "C", NULLIF(place, 0), 150) FROM '[A-Z]{2}');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._country_code(text, text) IS 'internal: see country_code()';

-- The body is parsed at creation, so callers need no USAGE on the internal schema.
CREATE FUNCTION risk_alert.country_code(country text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN risk_alert_internal._country_code(country, risk_alert_internal._country_spellings());
COMMENT ON FUNCTION risk_alert.country_code(text) IS
    'returns the two-letter code of a country that is given by a code of two or three letters or by its English name; '
    'NULL if it is not known';
REVOKE ALL ON FUNCTION risk_alert.country_code(text) FROM PUBLIC;

-- Returns the codes of the countries that a text names.  A name of up to four words counts unless a longer one contains
-- it, as "South Sudan" contains "Sudan".  Codes are too short to tell from words, and count only in line 3 of a SWIFT
-- field.  A few capitals stand for their countries, since addresses often end with them.
CREATE FUNCTION risk_alert_internal._countries_in(field text, spellings text) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    known CONSTANT text COLLATE "C" := spellings || ',tehran,teheran,IR,pyongyang,KP,damascus,SY,havana,habana,CU,minsk,BY,moskva,RU'
                                                    ',caracas,VE,kabul,AF,khartoum,SD,yangon,MM,koreanorth,dprkorea,koreadpr,nkorea'
                                                    ',koreademocraticpeoplesrepublic,KP,congodemocraticrepublic,CD,';
    words CONSTANT text[] := regexp_split_to_array(regexp_replace(regexp_replace(lower(field COLLATE "C"), E'people\\Ws\\M', 'peoples', 'g'),
                                                                  E'\\m(the|of|and)\\M|''s\\M', ' ', 'g'), '[^a-z]+');
    codes text[] := ARRAY(SELECT m[1] FROM regexp_matches(field COLLATE "C", '(?<![0-9])3/([A-Z]{2})(?![A-Za-z0-9])', 'g') m WHERE strpos(field, '3/') > 0);
    i int := 1;
    name text;
    place int;
BEGIN
    WHILE i <= cardinality(words) LOOP
        FOR n IN REVERSE 3 .. 0 LOOP
            name := array_to_string(words[i:i + n], '');
            place := CASE WHEN length(name) >= 4 + 2 * sign(n) THEN strpos(known, ',' || name || ',') END;
            CONTINUE WHEN (place > 0) IS NOT TRUE;
            codes := codes || substring(substr(known, place, 150) FROM '[A-Z]{2}');
            i := i + n;
            EXIT;
        END LOOP;
        i := i + 1;
    END LOOP;
    RETURN CASE WHEN cardinality(codes) < 2 THEN codes ELSE ARRAY(SELECT DISTINCT unnest(codes) ORDER BY 1) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._countries_in(text, text) IS 'internal: see countries_in()';

CREATE FUNCTION risk_alert.countries_in(field text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN risk_alert_internal._countries_in(field, risk_alert_internal._country_spellings());
COMMENT ON FUNCTION risk_alert.countries_in(text) IS 'returns the two-letter codes of the countries that an address or a text names in English';
REVOKE ALL ON FUNCTION risk_alert.countries_in(text) FROM PUBLIC;
