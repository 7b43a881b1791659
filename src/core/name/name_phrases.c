/*
 * name_phrases.c
 *	  The words and phrases that have a role in names, such as legal forms and towns.
 *
 * Scores depend on these lists, so those of a released version must not change.  They cannot be
 * taken from ICU or the system for the same reason.  RA_PHRASE_SLOTS must stay well above the
 * number of phrases.
 */
#include "core/name/name_words.h"

const RaPhrases ra_phrases[] = {
	{RA_ROLE_FORM, RA_NAME_V1,
		"ab,ag,aktiebolag,aktiengesellschaft,aktsionernoe obshchestvo,aktsionernoye obshchestvo,"
		"anonim sirketi,ao,aps,as,asa,berhad,besloten vennootschap,bhd,bv,cia,cie,cjsc,"
		"closed joint stock company,co,compagnie,companhia,compania,company,corp,corporation,cv,"
		"doo,fzc,fzco,fze,gesellschaft mit beschrankter haftung,gmbh,inc,incorporated,"
		"joint stock,joint stock company,jsc,kabushiki kaisha,kft,kg,kgaa,kk,"
		"kommanditgesellschaft,lda,limitada,limited,limited liability,limited liability company,"
		"limited liability partnership,limited partnership,limited sirketi,llc,llp,lp,ltd,ltda,"
		"mbh,naamloze vennootschap,nv,oao,obshchestvo s ogranichennoi otvetstvennostyu,"
		"obshchestvo s ogranichennoy otvetstvennostyu,ohg,ojsc,ooo,open joint stock company,"
		"otkrytoe aktsionernoe obshchestvo,otkrytoye aktsionernoye obshchestvo,oy,oyj,pao,pjsc,"
		"plc,private limited,pt,pte,pty,public joint stock company,public limited company,"
		"publichnoe aktsionernoe obshchestvo,publichnoye aktsionernoye obshchestvo,pvt,sa,sab,"
		"sal,sarl,sas,sdn bhd,se,sl,sociedad anonima,sociedad de responsabilidad limitada,"
		"sociedad limitada,sociedade anonima,societa a responsabilita limitata,"
		"societa per azioni,societe a responsabilite limitee,societe anonyme,sp z o o,sp z oo,"
		"spa,spolka akcyjna,spolka z ograniczona odpowiedzialnoscia,srl,sro,sti,tbk,tov,wll,"
		"zakrytoe aktsionernoe obshchestvo,zakrytoye aktsionernoye obshchestvo,zao,zrt,"},
	{RA_ROLE_MINOR, RA_NAME_V1,
		"and,dr,esq,frau,herr,jr,miss,mme,mr,mrs,ms,of,prof,sr,the,und,"},
	{RA_ROLE_NOT_LAST, RA_NAME_V1,
		"al,ayatollah,col,de,del,della,der,dos,el,et,for,gen,haji,hajji,la,las,los,maulana,"
		"mullah,president,shaikh,shaykh,sheikh,sir,ud,ul,von,"},
	{RA_ROLE_INSIDE, RA_NAME_V1,
		"ben,bin,bint,binti,da,di,du,ibn,van,y,"},

	/* Legal forms */
	{RA_ROLE_FORM, RA_NAME_V2,
		"ad,ae,akciju sabiedriba,akciova spolecnost,aksjeselskap,aktieselskab,amba,ano,"
		"anpartsselskab,aozt,asbl,bsc,bt,bvba,ca,chp,cic,coltd,cong ty,cong ty co phan,coop,"
		"cooperative,cvba,dac,dd,dmcc,dwc,ead,ebvba,eg,ehf,eireli,eirl,empresa unipersonal,eood,"
		"epe,eurl,ev,fgup,free zone company,free zone establishment,fz,fz llc,fzllc,gbr,gesmbh,"
		"gie,gk,godo kaisha,gufen youxian gongsi,gup,haftungsbeschrankt,hf,ibc,ike,ip,jsb,kda,"
		"kkt,kollektif sirketi,korlatolt felelossegu tarsasag,ks,ksc,kscc,ky,lc,limited company,"
		"limitee,lllp,ltee,mbb,mchj,nao,nyrt,obshchestvo s ogranichennoi otvetstvennostiu,"
		"obshchestvo s ogranichennoj otvetstvennostyu,ocpl,oe,ood,osakeyhtio,osoo,ou,pc,"
		"perseroan terbatas,pjc,pjs,pllc,private joint stock,private joint stock company,prjsc,"
		"proprietary limited,psc,public joint stock,qpsc,qsc,rao,rl,s de r l,s de rl,s en c,"
		"s r o,saa,sabiedriba ar ierobezotu atbildibu,sac,sae,saic,saoc,saog,sapa,sapi,sarlu,"
		"sasu,sau,sc,sca,scarl,sci,scpa,scrl,scs,scsp,sdn,selarl,sendirian berhad,shpk,sia,sicav,"
		"slp,slu,snc,sociedad anonima cerrada,sociedad anonima de capital variable,"
		"sociedad civil,sociedad de responsabilidad limitada de capital variable,"
		"sociedad por acciones simplificada,sociedade limitada,societate cu raspundere limitata,"
		"societate pe actiuni,societatea cu raspundere limitata,societe par actions simplifiee,"
		"spc,spol,spol s r o,spolecnost s rucenim omezenym,sprl,spzoo,ssk,tnhh,too,"
		"tovarishchestvo s ogranichennoy otvetstvennostyu,"
		"tovarystvo z obmezhenoyu vidpovidalnistyu,uab,ug,ulc,unipessoal,"
		"uzdaroji akcine bendrove,vof,vzw,you xian gong si,youxian gongsi,yugen kaisha,"},
	{RA_ROLE_MINOR, RA_NAME_V2,
		"aka,amp,attn,care of,dba,fbo,fka,messrs,mlle,phd,sra,srta,trading as,"},

	/* Titles, and what precedes the name of a ship */
	{RA_ROLE_TITLE, RA_NAME_V2,
		"adm,admiral,alhaji,ambassador,brig,brigadier,capt,captain,cdr,cmdr,colonel,commander,"
		"dame,dato,datuk,deputy,dhr,dipl,director,doctor,doktor,dott,dra,eng,engineer,engr,"
		"father,general,governor,hadji,haj,hajj,his excellency,hon,honorable,honourable,imam,ing,"
		"judge,lady,lic,lieutenant,lord,lt,madam,madame,maj,major,marshal,maulavi,mawlawi,mevr,"
		"minister,mister,monsieur,mufti,mx,pani,professor,qari,rev,reverend,senator,senor,senora,"
		"sergeant,sgt,sheik,shri,sig,signor,signora,smt,ustad,"},
	{RA_ROLE_TITLE, RA_NAME_V2,
		"fv,lng,lpg,motor tanker,motor vessel,mt,mv,ship,ss,tanker,tug,vessel,"},
	{RA_ROLE_CONNECTOR, RA_NAME_V2,
		"aka,attn,care of,dba,fbo,fka,trading as,"},
	{RA_ROLE_CONJUNCTION, RA_NAME_V2,
		"amp,and,en,et,och,oder,og,or,ou,und,y,"},

	/* Words that many organisations have in their names */
	{RA_ROLE_GENERIC, RA_NAME_V2,
		"advisors,advisory,agencies,agency,agriculture,agro,air,airlines,airways,apparel,"
		"architects,asset,assets,associates,association,auto,automobile,automotive,aviation,"
		"bakery,banca,banco,bank,banking,banque,bau,beauty,brokers,brothers,builders,building,"
		"bureau,business,cafe,capital,cargo,cars,catering,cement,center,central,centre,charity,"
		"chemical,chemicals,cleaning,clinic,clothing,club,coffee,comercial,comercializadora,"
		"commerce,commercial,committee,communications,computer,computers,construction,"
		"constructora,consult,consultancy,consultants,consulting,contracting,contractors,"
		"corporate,cosmetics,creative,credit,data,dental,design,developers,development,digital,"
		"distribuidora,distribution,distributors,education,electric,electrical,electronic,"
		"electronics,energy,engineering,engineers,enterprise,enterprises,entertainment,equipment,"
		"establishment,estate,events,exchange,exploration,export,exports,express,factory,farm,"
		"farms,fashion,films,finance,financial,finanz,fitness,food,foods,forwarding,foundation,"
		"freight,fund,fundacion,furniture,garage,garments,gas,global,group,groupe,grupo,gruppe,"
		"handel,handels,health,healthcare,holding,holdings,homes,hospital,hotel,hotels,"
		"immobilien,immobilier,import,imports,industrial,industries,industry,infrastructure,"
		"inmobiliaria,innovations,institute,insurance,interiors,internacional,international,intl,"
		"inversiones,invest,investment,investments,jewellery,jewelry,kitchen,lab,laboratories,"
		"labs,leasing,legal,line,lines,logistic,logistica,logistics,logistik,machinery,"
		"management,manufacturing,marine,maritime,market,marketing,materials,media,medical,metal,"
		"metals,minerals,mining,motors,music,national,network,networks,offshore,oil,organisation,"
		"organization,overseas,packaging,paper,partners,petrochemical,petroleum,pharma,"
		"pharmaceutical,pharmaceuticals,pharmacy,photography,plastics,plumbing,power,press,"
		"printing,production,productions,products,project,projects,properties,property,"
		"publishing,realty,rental,rentals,research,resources,restaurant,retail,salon,school,"
		"security,service,services,servicios,shipmanagement,shipping,shop,society,software,"
		"solutions,sons,sport,sports,steel,store,stores,studio,studios,suppliers,supplies,supply,"
		"support,systems,tankers,taxi,tech,technical,technik,technologies,technology,telecom,"
		"telecommunications,textile,textiles,tourism,tours,trade,traders,trading,transport,"
		"transportation,transporte,transportes,transports,travel,trust,union,united,university,"
		"ventures,vertrieb,wholesale,works,worldwide,"},

	/* Words for a street, which stand before its name or after it */
	{RA_ROLE_STREET_FIRST, RA_NAME_V2,
		"allee,apartado,apt,av,avda,avenida,bd,boulevard,building,bulvar,calle,carrera,carretera,"
		"chemin,corso,flat,floor,jalan,jl,office,p o box,piazza,plaza,plot,po box,pob,postbus,"
		"postfach,prospekt,room,rua,rue,shop,suite,ul,ulica,ulitsa,unit,via,viale,"},
	{RA_ROLE_STREET_LAST, RA_NAME_V2,
		"ave,avenue,blvd,cad,caddesi,drive,lane,mah,mahallesi,platz,rd,road,sok,sokak,square,st,"
		"str,strasse,street,tower,utca,way,weg,"},

	/* Countries, and then capitals, ports and large towns that are not common as names of people */
	{RA_ROLE_PLACE, RA_NAME_V2,
		"afghanistan,albania,algeria,angola,argentina,armenia,aruba,australia,austria,azerbaijan,"
		"bahamas,bahrain,bangladesh,barbados,belarus,belgium,belize,benin,bermuda,bolivia,bosnia,"
		"botswana,brasil,brazil,british virgin islands,bulgaria,burkina faso,burma,burundi,bvi,"
		"cambodia,cameroon,canada,cayman islands,chile,china,colombia,congo,costa rica,crimea,"
		"croatia,cuba,curacao,cyprus,czech republic,czechia,denmark,deutschland,djibouti,"
		"dominican republic,dprk,ecuador,egypt,el salvador,england,eritrea,espana,estonia,"
		"ethiopia,europe,finland,france,gabon,gambia,georgia,germany,ghana,gibraltar,"
		"great britain,greece,guatemala,guernsey,guinea,guyana,haiti,honduras,hungary,iceland,"
		"india,indonesia,iran,iraq,ireland,isle of man,israel,italia,italy,jamaica,japan,jersey,"
		"jordan,kazakhstan,kenya,korea,kosovo,ksa,kuwait,kyrgyzstan,laos,latvia,lebanon,liberia,"
		"libya,liechtenstein,lithuania,luxembourg,macau,macedonia,madagascar,malaysia,maldives,"
		"mali,malta,marshall islands,mauritania,mauritius,mexico,moldova,monaco,mongolia,"
		"montenegro,morocco,mozambique,myanmar,namibia,nederland,nepal,netherlands,new zealand,"
		"nicaragua,niger,nigeria,north korea,norway,oman,osterreich,pakistan,palestine,panama,"
		"paraguay,peru,philippines,poland,polska,portugal,qatar,romania,russia,"
		"russian federation,rwanda,saudi arabia,schweiz,scotland,senegal,serbia,seychelles,"
		"sierra leone,singapore,slovakia,slovenia,somalia,south africa,south korea,south sudan,"
		"spain,sri lanka,sudan,suisse,sweden,switzerland,syria,taiwan,tajikistan,tanzania,"
		"thailand,togo,tunisia,turkey,turkiye,turkmenistan,uae,uganda,uk,ukraine,"
		"united arab emirates,united kingdom,united states,uruguay,usa,uzbekistan,venezuela,"
		"vietnam,west bank,yemen,zambia,zimbabwe,"},
	{RA_ROLE_PLACE, RA_NAME_V2,
		"abidjan,abu dhabi,abuja,accra,addis ababa,aden,ajman,aleppo,alexandria,algiers,almaty,"
		"amman,amsterdam,ankara,antalya,antwerp,antwerpen,ashgabat,astana,asuncion,athens,"
		"atlanta,auckland,baghdad,baku,bamako,bandar abbas,bangalore,bangkok,barcelona,"
		"barranquilla,basel,basra,beijing,beirut,belfast,belgrade,benghazi,beograd,berlin,bern,"
		"bilbao,birmingham,bishkek,bogota,bologna,bonn,bordeaux,boston,brasilia,bratislava,"
		"bremen,brisbane,bristol,brno,brussels,bruxelles,bucharest,budapest,buenos aires,busan,"
		"cairo,calgary,cali,cancun,cape town,caracas,cartagena,casablanca,chennai,chicago,"
		"chisinau,cologne,colombo,copenhagen,culiacan,dakar,dalian,dallas,damascus,dandong,"
		"dar es salaam,delhi,den haag,denver,detroit,dhaka,doha,donetsk,dortmund,dresden,dubai,"
		"dublin,duesseldorf,durban,dushanbe,dusseldorf,edinburgh,eindhoven,erbil,essen,frankfurt,"
		"fujairah,gaza,gdansk,geneva,geneve,genoa,genova,glasgow,goteborg,gothenburg,graz,"
		"guadalajara,guangzhou,hamburg,hannover,hanoi,harare,havana,helsinki,ho chi minh city,"
		"hong kong,houston,isfahan,islamabad,istanbul,izmir,jakarta,jeddah,jerusalem,"
		"johannesburg,kabul,kaliningrad,kampala,kandahar,karachi,kathmandu,kazan,kharkiv,"
		"khartoum,kiev,kigali,kinshasa,koeln,kolkata,koln,krakow,kuala lumpur,kyiv,la paz,lagos,"
		"lahore,larnaca,las vegas,latakia,lausanne,leeds,leipzig,lille,limassol,linz,lisboa,"
		"lisbon,liverpool,ljubljana,london,los angeles,luanda,lugano,lviv,lyon,madrid,malaga,"
		"malmo,managua,manama,manchester,manila,maputo,marbella,marseille,mashhad,medellin,"
		"melbourne,miami,milan,milano,minsk,mogadishu,mombasa,monrovia,monterrey,montevideo,"
		"montreal,moscow,moskva,mosul,muenchen,mumbai,munchen,munich,muscat,nairobi,naples,"
		"napoli,new delhi,new york,nice,nicosia,ningbo,novosibirsk,nurnberg,odesa,odessa,osaka,"
		"oslo,ottawa,palermo,paris,perth,peshawar,philadelphia,phnom penh,piraeus,podgorica,"
		"porto,prague,praha,pretoria,pristina,pyongyang,qingdao,quetta,quito,rabat,ramallah,"
		"ras al khaimah,reykjavik,riga,rio de janeiro,riyadh,road town,roma,rome,rostov,"
		"rotterdam,saint petersburg,salzburg,san diego,san francisco,sanaa,sankt peterburg,"
		"sao paulo,sarajevo,seattle,seoul,sevastopol,sevilla,shanghai,sharjah,shenyang,shenzhen,"
		"shiraz,simferopol,skopje,sochi,sofia,st petersburg,stockholm,strasbourg,stuttgart,"
		"sydney,tabriz,taipei,tallinn,tashkent,tbilisi,tegucigalpa,teheran,tehran,tel aviv,"
		"the hague,thessaloniki,tianjin,tijuana,tirana,tokyo,torino,toronto,tortola,toulouse,"
		"tripoli,tunis,turin,ulaanbaatar,utrecht,vaduz,valletta,vancouver,venice,vienna,"
		"vientiane,vilnius,vladivostok,warsaw,warszawa,wien,wroclaw,yangon,yekaterinburg,yerevan,"
		"yokohama,zagreb,zuerich,zug,zurich,"},

	/* Everyday words, and then first names, of the kind that ships and firms are called by */
	{RA_ROLE_COMMON, RA_NAME_V2,
		"able,access,account,action,active,advance,advantage,adventure,agent,alert,alliance,"
		"alpha,amber,amigo,anchor,angel,apex,apple,aqua,arctic,aries,arrow,atlantic,atlas,aura,"
		"aurora,autumn,balance,base,basic,beach,bear,best,bill,bird,black,bliss,blossom,blue,"
		"bonus,book,both,brave,breeze,bridge,bright,camellia,canal,card,care,caribe,carnation,"
		"casa,cash,castle,cedar,century,challenge,champion,change,city,classic,clean,clove,coast,"
		"comfort,companion,compass,concept,cone,connect,contact,continental,coral,cosmos,courage,"
		"crown,crystal,daisy,dawn,delta,deposit,desarrollar,desert,destiny,diamond,direct,"
		"discovery,dolphin,dove,dragon,dream,dune,eagle,eagles,earth,east,easy,echo,edificar,"
		"element,elemento,elite,emerald,empire,endeavour,equity,eternal,evil,excel,explorer,"
		"faith,falcon,family,fast,felicity,fire,flora,flower,focus,force,forest,fortuna,fortune,"
		"forward,free,freedom,fresh,friend,friendship,frontier,future,galaxy,garden,gardenia,"
		"gate,gift,glory,gold,golden,good,grace,grand,great,green,happiness,happy,harbour,"
		"harmony,haven,helm,heritage,hero,holiday,home,honesty,honor,honour,hope,horizon,horse,"
		"house,huge,humanity,ideal,imperial,infinity,intercontinental,intersection,island,jade,"
		"journey,jupiter,justice,king,lake,land,leader,leadership,legacy,legend,leverage,liberty,"
		"life,light,link,lion,lotus,love,loyal,luck,lucky,luna,maestro,magic,magnolia,majestic,"
		"marigold,mars,master,melon,mercury,meridian,metro,millionaire,mission,moon,motion,"
		"mountain,mutual,natural,negociar,neptune,next,noble,north,nova,oasis,ocean,oceanic,"
		"olive,omega,optima,orange,orbit,orchid,order,orient,oriental,orion,pacific,palm,para,"
		"paradise,park,patriot,peace,pearl,phoenix,pilot,pioneer,planet,plus,polar,precious,"
		"premier,premium,prestige,pride,prime,prince,princess,profit,progress,prosperity,pure,"
		"queen,rainbow,rapid,real,recreo,reliance,rent,renta,river,riviera,rock,rose,royal,ruby,"
		"safe,sapphire,saturn,seagull,seahorse,secure,select,sierra,silver,skyline,smart,smile,"
		"smooth,snow,solar,solid,sonata,songbird,south,souvenir,sparrow,spirit,splendour,"
		"spotless,spring,standard,star,step,stone,storm,stream,success,summer,summit,sunrise,"
		"sunset,sunshine,superior,supreme,swallow,swift,target,terminal,tiger,timber,titan,total,"
		"treasure,triumph,truth,unica,unidas,unique,unity,universal,valor,value,vega,venus,"
		"victory,vision,vista,vita,voyager,water,wave,west,white,wind,winner,winter,wisdom,world,"
		"youth,zenith,zeus,"},
	{RA_ROLE_COMMON, RA_NAME_V2,
		"abdelrahman,abdullah,abdulrahman,adam,adel,adriana,ahmad,ahmed,aisha,alan,albert,"
		"alejandra,alejandro,alessandra,alessandro,alex,alexander,alexandra,alexandre,alice,"
		"alicia,amanda,amin,amina,amir,andrea,andreas,andrew,angela,angelica,angelina,anita,anna,"
		"anne,anton,antonia,antonio,barbara,beatriz,bella,bilal,camila,carla,carlos,carmela,"
		"carmen,carolina,caroline,catherine,cecilia,charles,charlotte,christian,christina,"
		"christine,christopher,clara,claudia,cristina,daniel,daniela,david,denise,derya,diana,"
		"diego,dina,eduardo,elena,elisa,elisabeth,elizabeth,emilia,emily,emma,eric,esperanza,"
		"farah,fatima,felix,fernando,francesca,francesco,francisco,frank,gabriel,gabriela,george,"
		"gilda,gloria,hadi,hamid,hamza,hana,hanna,hannah,hasan,hassan,helen,helena,henry,hermann,"
		"hoda,hussein,ibrahim,irene,irina,iris,isabel,isabella,ivan,jack,james,jana,jasmine,"
		"jazmin,jennifer,jessica,joanna,john,jorge,jose,joseph,josephine,juan,julia,juliana,"
		"kamila,karen,karim,karina,katharina,khalid,lara,laura,layla,leila,lena,leon,lily,linda,"
		"lisa,lucia,luis,lydia,magdalena,manuel,mara,marco,margaret,margarita,maria,mariam,"
		"mariana,marianne,marie,marina,mario,mark,marta,martha,martin,mary,maryam,maximilian,"
		"maya,melissa,michael,michelle,miguel,mina,mohamed,mohammad,mohammed,monica,muhammad,"
		"mustafa,nada,nadia,natalia,natasha,nicolas,nicole,nina,noah,noor,nora,olga,oliver,"
		"olivia,omar,oscar,patricia,paul,paula,pedro,peter,rachel,rafael,rahim,rania,rebecca,"
		"regina,richard,rita,robert,roberto,rosa,sabrina,salah,salim,salma,samantha,samir,samira,"
		"samuel,sana,sandra,sara,sarah,sarina,sebastian,sebastiano,serena,silvia,sima,simon,sina,"
		"sonia,sophia,sophie,stella,stephanie,susan,tamar,tamara,tania,tara,tatiana,teresa,"
		"thomas,tina,valentina,valeria,vanessa,vera,veronica,victor,victoria,vincent,william,"
		"yasmin,younes,yousef,yusuf,zahra,zara,"},
	{0}
};
